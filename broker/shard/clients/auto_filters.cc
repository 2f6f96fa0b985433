#include "broker/shard/clients/auto_filters.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "broker/access/tenants/names.h"
#include "broker/base/absl_view.h"
#include "broker/base/queue_rule.h"

namespace skein::shard::clients {
namespace {

// A name must not add levels or wildcards, or turn the filter into one below $share or $SYS.
bool MayFillIn(const std::string& topic, const char* placeholder, std::string_view name) {
  if (!absl::StrContains(topic, placeholder)) return true;
  return !name.empty() && name.find_first_of("/+#") == name.npos &&
         !(topic.starts_with(placeholder) && name.starts_with('$'));
}

AutoFilter FillIn(const std::string& topic, Qos qos, const auth::Grant& grant) {
  const std::string_view id = tenants::OwnClientId(grant.tenant, grant.client_id);
  const std::string_view user = tenants::OwnUserName(grant.tenant, grant.user_name);
  if (!MayFillIn(topic, "%c", id))
    return {topic, qos, "auto_subscribe: the client id is no plain topic level"};
  if (!MayFillIn(topic, "%u", user))
    return {topic, qos, "auto_subscribe: the user name is empty, or no plain topic level"};
  return {absl::StrReplaceAll(topic, {{"%c", AsAbsl(id)}, {"%u", AsAbsl(user)}}), qos, {}};
}

}  // namespace

std::vector<AutoFilter> AutoFiltersOf(std::span<const AutoSubscription> entries,
                                      const auth::Grant& grant) {
  std::vector<AutoFilter> filters;
  for (const AutoSubscription& entry : entries) {
    if (!QueueRule::Fits(entry.user_name, grant.user_name) ||
        !QueueRule::Fits(entry.client_id, grant.client_id))
      continue;
    for (const std::string& topic : entry.topics) {
      AutoFilter next = FillIn(topic, entry.qos, grant);
      if (std::ranges::count(filters, next.filter, &AutoFilter::filter) > 0) continue;
      filters.push_back(std::move(next));
      if (filters.size() <= AutoSubscription::kMaxFilters) continue;
      filters.back().flaw = "auto_subscribe: more than 20 filters match this client";
      return filters;
    }
  }
  return filters;
}

}  // namespace skein::shard::clients

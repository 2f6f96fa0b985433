// The fields of an entry of `auto_subscribe`.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/routing/topic.h"
#include "broker/server/config/record_lists.h"
#include "broker/session/queue_ids.h"

namespace skein::config {
namespace {

bool IsAutoFilter(const std::string& text) {
  const std::string filter = absl::StrReplaceAll(text, {{"%c", "c"}, {"%u", "u"}});
  return !absl::StrContains(filter, "%") && !session::IsQueueId(filter) &&
         routing::ValidateTopicFilter(filter, UINT16_MAX) == routing::FilterError::kOk &&
         auth::ClientMayRead(routing::ParseFilter(filter).topic_filter);
}

bool AreAutoFilters(std::string_view text) {
  const std::vector<std::string> filters = SplitList(text);
  return !filters.empty() && filters.size() <= AutoSubscription::kMaxFilters &&
         std::ranges::all_of(filters, IsAutoFilter);
}

constexpr std::array kAutoSubscriptionFields = {
    Text<&AutoSubscription::user_name>("user_name", kNamePattern, "The authenticated user.",
                                       IsNamePattern)
        .Usually("any"),
    Text<&AutoSubscription::client_id>("client_id", kNamePattern, "The client id.", IsNamePattern)
        .Usually("any"),
    Text<&AutoSubscription::topics>(
        "topics",
        "1..20 topic filters, not below $queue, $dead or $skeinmq, with no % but in %c and %u",
        "%c stands for the client id, and %u for the user name.", AreAutoFilters)
        .Usually("required"),
    Number<&AutoSubscription::qos>("qos", Unit::kCount, {0, 2}, "The QoS of the subscriptions."),
};

}  // namespace

constinit const RecordList kAutoSubscriptions =
    ListOf<&Config::auto_subscribe>(kAutoSubscriptionFields, "a map of these");

}  // namespace skein::config

#include "cmd/skeinmqctl/selected_tenant.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "broker/access/tenants/names.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::ctl {
namespace {

std::optional<routing::ParsedFilter> ParseInside(const std::string& prefix,
                                                 const std::string& whole) {
  if (routing::ValidateTopicFilter(whole, UINT32_MAX) != routing::FilterError::kOk)
    return std::nullopt;
  const routing::ParsedFilter parsed = routing::ParseFilter(whole);
  return tenants::IsInside(prefix, parsed.topic_filter) ? std::optional(parsed) : std::nullopt;
}

std::string OwnFilter(const std::string& prefix, const std::string& whole) {
  const std::optional<routing::ParsedFilter> parsed = ParseInside(prefix, whole);
  if (!parsed) return whole;
  std::string own;
  if (parsed->shared())
    own.append("$share/").append(tenants::OwnGroupName(parsed->share_name)).append("/");
  return own.append(parsed->topic_filter.substr(prefix.size()));
}

}  // namespace

std::string SelectedTenant::ClientId(const std::string& own) const {
  return own.empty() || own.starts_with(IdPrefix()) ? own : IdPrefix() + own;
}

std::string SelectedTenant::UserName(const std::string& own) const {
  return own.empty() || own.starts_with(UserPrefix()) ? own : UserPrefix() + own;
}

std::string SelectedTenant::IdPrefix() const {
  return name ? tenants::IdPrefixOf(*name) : "";
}

std::string SelectedTenant::UserPrefix() const {
  return name ? *name + ":" : "";
}

std::string SelectedTenant::Topic(const std::string& own) const {
  if (!name || own.empty()) return own;
  return own.starts_with("$share/") ? tenants::MountFilter(topic_prefix, own) : topic_prefix + own;
}

std::string SelectedTenant::Filter(const std::string& own) const {
  return Topic(name && own == "#" ? "+/#" : own);
}

bool SelectedTenant::HasQueue(const std::string& worker_filter) const {
  if (!name) return true;
  const std::optional<routing::ParsedFilter> parsed = ParseInside(topic_prefix, worker_filter);
  return parsed && parsed->share_name.starts_with(tenants::kGroupPrefix);
}

std::string SelectedTenant::OwnName(ops::Holds holds, const std::string& whole) const {
  if (topic_prefix.empty() || holds == ops::Holds::kOther) return whole;
  if (holds == ops::Holds::kTopic) return OwnFilter(topic_prefix, whole);
  return std::string(holds == ops::Holds::kGroup ? tenants::OwnGroupName(whole)
                                                 : tenants::OwnClientId(*name, whole));
}

}  // namespace skein::ctl

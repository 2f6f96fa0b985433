#include "broker/shard/groups/queue_followers.h"

#include <algorithm>
#include <string>

#include "broker/routing/topic.h"
#include "broker/shard/kernel/group_names.h"

namespace skein::shard::groups {
namespace {

// A queue as a shared subscription names it, in the terms of the configuration.
struct NamedQueue {
  std::string name;
  std::string from;  // empty: the alias "$queue/NAME"

  bool operator==(const NamedQueue&) const = default;
};

// An alias that met no declaration has become the group "$queue"; see GroupMeantBy().
NamedQueue QueueNamedBy(std::string_view prefix, std::string_view filter) {
  const routing::ParsedFilter parsed = routing::ParseFilter(filter);
  const std::string owner(prefix.empty() ? std::string_view() : tenants::kGroupPrefix);
  if (parsed.share_name != owner + "$queue" || !parsed.topic_filter.starts_with(prefix))
    return {std::string(parsed.share_name), std::string(parsed.topic_filter)};
  const std::string_view alias = parsed.topic_filter.substr(prefix.size());
  const size_t slash = alias.find('/');
  if (slash == std::string_view::npos || slash + 1 == alias.size())
    return {owner + std::string(alias), {}};
  return {owner + std::string(alias.substr(0, slash)),
          std::string(prefix).append(alias.substr(slash + 1))};
}

// A session that is being loaded is not bound to its tenant yet.
std::string TenantPrefixOf(const Env& env, const session::Session& session) {
  const std::string_view tenant = tenants::TenantOfId(session.client_id());
  return tenant.empty() ? std::string() : env.tenants.PrefixOf(tenant);
}

}  // namespace

const DeclaredQueue* FindFollowed(const Env& env, const session::Session& session,
                                  std::string_view filter, routing::QueueMark mark) {
  if (env.options.queues.empty() || !filter.starts_with("$share/") || !session.of_client())
    return nullptr;
  if (mark == routing::QueueMark::kOtherGroup) return nullptr;
  const std::string prefix = TenantPrefixOf(env, session);
  const NamedQueue named = QueueNamedBy(prefix, filter);
  const DeclaredQueue* const queue = FindQueue(env.options.queues, named.name);
  if (queue == nullptr || (!prefix.empty() && !tenants::OwnsQueue(prefix, *queue))) return nullptr;
  const bool fits = named.from.empty() || named.from == queue->from;
  return fits || mark == routing::QueueMark::kWorker ? queue : nullptr;
}

routing::SubscriptionOptions WithQueueMark(const Env& env, const session::Session& session,
                                           std::string_view filter,
                                           routing::SubscriptionOptions options) {
  using routing::QueueMark;
  const DeclaredQueue* const queue = FindFollowed(env, session, filter, QueueMark::kNone);
  if (queue != nullptr)
    options.mark = queue->HasGroup(filter) ? QueueMark::kWorker : QueueMark::kOtherGroup;
  return options;
}

std::string_view FollowedGroup(const Env& env, const session::Session& session,
                               std::string_view filter) {
  const session::QueueNotes* const notes = session.notes_if_any();
  if (notes == nullptr || notes->former_filters.empty() ||
      routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk)
    return filter;
  const std::string prefix = TenantPrefixOf(env, session);
  const NamedQueue named = QueueNamedBy(prefix, filter);
  for (const session::FormerFilter& former : notes->former_filters) {
    if (!former.group.empty() && QueueNamedBy(prefix, former.filter) == named) return former.group;
  }
  return filter;
}

void NoteFollowing(session::Session* session, const std::string& filter, const std::string& group) {
  std::vector<session::FormerFilter>& formers = session->notes().former_filters;
  for (session::FormerFilter& former : formers) {
    if (former.group == filter || former.filter == filter) former.group = group;
  }
  if (std::ranges::count(formers, filter, &session::FormerFilter::filter) == 0)
    formers.push_back({filter, group});
}

void NoteOtherGroup(session::Session* session, std::string_view filter) {
  if (MarkOf(*session, filter) != routing::QueueMark::kOtherGroup)
    session->notes().former_filters.push_back({std::string(filter), {}});
}

routing::QueueMark MarkOf(const session::Session& session, std::string_view filter) {
  if (HasFollowed(session, filter)) return routing::QueueMark::kWorker;
  const session::QueueNotes* const notes = session.notes_if_any();
  const auto is_other = [filter](const session::FormerFilter& former) {
    return former.group.empty() && former.filter == filter;
  };
  const bool other = notes != nullptr && std::ranges::any_of(notes->former_filters, is_other);
  return other ? routing::QueueMark::kOtherGroup : routing::QueueMark::kNone;
}

void RecordWorker(const Env& env, Journal* journal, session::Session* session,
                  std::string_view group, const routing::SubscriptionOptions& options) {
  const routing::SubscriptionOptions marked = WithQueueMark(env, *session, group, options);
  if (marked.mark != routing::QueueMark::kWorker) return;
  if (HasFollowed(*session, group)) return UpdateFormerFilters(journal, session, group, marked);
  journal->Record(*session, session::Subscribed{group, marked}, nullptr);
}

bool HasFollowed(const session::Session& session, std::string_view group) {
  const session::QueueNotes* const notes = session.notes_if_any();
  return notes != nullptr &&
         std::ranges::count(notes->former_filters, group, &session::FormerFilter::group) > 0;
}

void UpdateFormerFilters(Journal* journal, session::Session* session, std::string_view group,
                         const routing::SubscriptionOptions& options) {
  if (!HasFollowed(*session, group)) return;
  for (const session::FormerFilter& former : session->notes().former_filters) {
    if (former.group == group)
      journal->Record(*session, session::Subscribed{former.filter, options}, nullptr);
  }
}

void RemoveFormerFilters(Journal* journal, session::Session* session, std::string_view group) {
  if (!HasFollowed(*session, group)) return;
  std::erase_if(session->notes().former_filters, [&](const session::FormerFilter& former) {
    if (former.group != group) return false;
    journal->Record(*session, session::Unsubscribed{former.filter}, nullptr);
    return true;
  });
}

}  // namespace skein::shard::groups

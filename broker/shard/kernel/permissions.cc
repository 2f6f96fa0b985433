#include "broker/shard/kernel/permissions.h"

#include "absl/algorithm/container.h"
#include "broker/access/auth/topic_answers.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard {

using auth::AccessRules;
using auth::Principal;
using session::Session;

constexpr std::string_view kBrokersTopic = "the topic is the broker's own";
constexpr std::string_view kOutsideTenant =
    "a tenant's client has only its tenant's topics, and none that begin with $";
constexpr std::string_view kUserWithoutRights = "the built-in user has no role and no rule";
constexpr std::string_view kQueueNotGranted =
    "a declared queue needs a grant that names it, or `allow: all`";

namespace {

// Returns why the answer denies; empty: it allows, or leaves the decision to the rules.
std::string_view DenialBy(auth::TopicAnswer answer) {
  if (answer == auth::TopicAnswer::kNone) return kNotAsked;
  return answer == auth::TopicAnswer::kDeny ? kAnswered : std::string_view();
}

bool IsGroupOfQueue(const Env& env, std::string_view group) {
  return absl::c_any_of(env.options.queues,
                        [group](const DeclaredQueue& queue) { return queue.HasGroup(group); });
}

// What the node says if it has no rules. It has no source where an answer may still allow.
AccessRules::Verdict WithoutRules(const Principal& client) {
  if (!client.account) return {true, {}};
  return {false, client.answers == nullptr ? kUserWithoutRights : std::string_view()};
}

// An answer that allows replaces the rules' default, but not a rule that denies.
[[gnu::noinline]] AccessRules::Verdict WithAnswer(AccessRules::Verdict by_rules,
                                                  const Principal& client, bool reads,
                                                  std::string_view topic, std::string_view group) {
  using Action = auth::TopicQuestion::Action;
  const auth::TopicAnswer answer = client.answers->Find(
      {reads ? Action::kSubscribe : Action::kPublish,
       std::string(topic.substr(std::min<size_t>(client.prefix_bytes, topic.size()))),
       std::string(group)});
  if (const std::string_view why = DenialBy(answer); !why.empty()) return {false, why};
  const bool a_rule_denies = !by_rules.allowed && !by_rules.source.empty();
  if (answer == auth::TopicAnswer::kIgnore || a_rule_denies) return by_rules;
  return {true, kAnswered};
}

}  // namespace

auth::TopicQuestion QuestionAboutFilter(std::string_view filter, size_t prefix_bytes) {
  const routing::ParsedFilter split = routing::ParseFilter(filter);
  const std::string_view topic = split.topic_filter;
  return {
      auth::TopicQuestion::Action::kSubscribe,
      std::string(topic.substr(std::min(prefix_bytes, topic.size()))),
      std::string(prefix_bytes == 0 ? split.share_name : tenants::OwnGroupName(split.share_name))};
}

std::vector<auth::TopicQuestion> Permissions::StandingQuestionsOf(const Session& session) const {
  std::vector<auth::TopicQuestion> questions;
  questions.reserve(session.subscriptions.size() + 1);
  const size_t prefix_bytes = env_.tenants.PrefixOf(session).size();
  for (const auto& [id, handle] : session.subscriptions)
    questions.push_back(QuestionAboutFilter(subscriptions_.text(id), prefix_bytes));
  for (const session::StreamReader& reader : session.readers())
    questions.push_back(QuestionAboutFilter(reader.filter, prefix_bytes));
  if (session.will != nullptr) {
    questions.push_back({auth::TopicQuestion::Action::kPublish,
                         std::string(session.will->message->topic().substr(prefix_bytes))});
  }
  return questions;
}

bool Permissions::HasUnansweredFilter(const Session& session) const {
  const Principal& client = *session.principal;
  return absl::c_any_of(session.subscriptions, [&](const auto& each) {
    return client.answers->Find(QuestionAboutFilter(
               subscriptions_.text(each.first), client.prefix_bytes)) == auth::TopicAnswer::kNone;
  });
}

AccessRules::Verdict Permissions::RuleFor(const Principal& client, auth::Action action,
                                          std::string_view topic, std::string_view filter,
                                          std::string_view share_name) const {
  const bool reads = (action & (auth::kAnySubscribe | auth::kTakeJobs)) != 0;
  if (!(reads ? auth::ClientMayRead(topic) : auth::ClientMayPublishTo(topic)))
    return {false, kBrokersTopic};
  if (!env_.tenants.Contains(client, topic)) return {false, kOutsideTenant};
  if (client.superuser) return {true, "superuser"};
  if (client.prefix_bytes != 0) share_name = tenants::OwnGroupName(share_name);
  if (client.own_rules != nullptr) {
    if (const auto verdict = client.own_rules->Find(client, action, topic, filter, share_name)) {
      if (client.answers == nullptr || !verdict->allowed) return *verdict;
      return WithAnswer(*verdict, client, reads, filter.empty() ? topic : filter, share_name);
    }
  }
  const Verdict by_rules = rules_ == nullptr
                               ? WithoutRules(client)
                               : rules_->Check(client, action, topic, filter, share_name);
  if (client.answers == nullptr) return by_rules;
  return WithAnswer(by_rules, client, reads, filter.empty() ? topic : filter, share_name);
}

// A message does not say which non-shared subscription it matched, so any matching one may allow
// it. If none matches, as after UNSUBSCRIBE, the topic alone decides.
AccessRules::Verdict Permissions::RuleForSubscriber(const Session& session, const Principal& client,
                                                    std::string_view topic) const {
  const auto by_filter = [](const auto& rules) {
    return rules != nullptr && rules->summary().literal_wildcards;
  };
  if (!by_filter(rules_) && !by_filter(client.own_rules) && client.answers == nullptr)
    return RuleFor(client, auth::kSubscribe, topic);
  std::optional<AccessRules::Verdict> verdict;
  for (const auto& [id, handle] : session.subscriptions) {
    const routing::ParsedFilter filter = routing::ParseFilter(subscriptions_.text(id));
    if (filter.shared() || !routing::TopicMatchesFilter(topic, filter.topic_filter)) continue;
    verdict = RuleFor(client, auth::kSubscribe, topic, filter.topic_filter);
    if (verdict->allowed) break;
  }
  for (const session::StreamReader& reader : session.readers()) {
    if ((!verdict || !verdict->allowed) && routing::TopicMatchesFilter(topic, reader.filter))
      verdict = RuleFor(client, auth::kSubscribe, topic, reader.filter);
  }
  return verdict ? *verdict : RuleFor(client, auth::kSubscribe, topic);
}

AccessRules::Verdict Permissions::RuleForReceiver(const Session& session, const Principal& client,
                                                  std::string_view topic,
                                                  std::string_view group) const {
  if (client.own_rules != nullptr && client.own_rules->summary().denies_receive &&
      !client.superuser) {
    const auto receive = client.own_rules->Find(client, auth::kReceive, topic);
    if (receive.has_value() && !receive->allowed) return *receive;
  }
  if (group.empty()) return RuleForSubscriber(session, client, topic);
  const auto [share_name, filter, wildcard] = routing::ParseFilter(group);
  const AccessRules::Verdict subscribe =
      RuleFor(client, auth::kSubscribe, topic, filter, share_name);
  if (!subscribe.allowed) return subscribe;
  const auth::Action action = IsGroupOfQueue(env_, group) ? auth::kTakeJobs : auth::kShare;
  return RuleFor(client, action, topic, filter, share_name);
}

std::shared_ptr<const AccessRules> Permissions::Share(
    std::shared_ptr<const AccessRules> rules) const {
  if (rules == nullptr || rules->claim().text.empty()) return rules;
  const std::string& text = rules->claim().text;
  std::weak_ptr<const AccessRules>& slot = shared_.Touch(std::hash<std::string>()(text));
  if (auto known = slot.lock(); known != nullptr && known->claim().text == text) return known;
  slot = rules;
  return rules;
}

auth::PrincipalPtr Permissions::MakePrincipal(const Connection& connection,
                                              std::string_view client_id,
                                              const auth::Grant& grant) const {
  const bool watched = grant.proof != 0 && grant.proof != auth::kAnonymousProof;
  const bool plain = grant.user_name.empty() && !grant.superuser && grant.rules == nullptr &&
                     !watched && !grant.asks_about_topics;
  if (plain && grant.tenant.empty() && rules_ == nullptr) return nullptr;
  auth::Principal client;
  client.client_id = client_id;
  client.user_name = grant.user_name;
  client.address = connections_.peer(connection).address;
  client.listener = env_.options.listeners[connection.listener].name;
  client.superuser = grant.superuser;
  client.expires_at = grant.expires_at;
  client.own_rules = Share(grant.rules);
  client.proof = grant.proof;
  client.account = grant.account;
  if (grant.asks_about_topics)
    client.answers =
        grant.answers != nullptr ? grant.answers : std::make_shared<auth::TopicAnswers>();
  if (!grant.tenant.empty()) env_.tenants.Confine(&client);
  return std::make_shared<const auth::Principal>(std::move(client));
}

Principal Permissions::PrincipalOf(const Session& session) const {
  if (session.principal != nullptr) return *session.principal;
  Principal client;
  client.client_id = session.client_id();
  if (!session.connected()) return client;
  const Connection& connection = connections_[session.connection];
  client.address = connections_.peer(connection).address;
  client.listener = env_.options.listeners[connection.listener].name;
  return client;
}

AccessRules::Verdict Permissions::RuleForDelivery(const Session& session, std::string_view topic,
                                                  std::string_view group) const {
  if (session.of_queue()) return {true, "declared queue"};
  if (session.principal != nullptr)
    return RuleForReceiver(session, *session.principal, topic, group);
  return RuleForReceiver(session, PrincipalOf(session), topic, group);
}

bool Permissions::MayDeliver(const Session& session, std::string_view topic,
                             std::string_view group) const {
  if (session.tenant != 0 && !tenants::IsInside(env_.tenants.PrefixOf(session), topic))
    return false;
  if (session.access_epoch == epoch_ && !session.check_each) return true;
  if (IsFree(session.principal.get())) return true;
  // The check is repeated when the message leaves the queue, with the rules and the address of the
  // reconnected client.
  if (!session.connected() && (session.rules_unknown || session.principal == nullptr)) return true;
  if (session.demoted) return true;  // nothing leaves the session until its answers are there
  return RuleForDelivery(session, topic, group).allowed;
}

AccessRules::Verdict Permissions::RuleForPublish(const Principal& client, std::string_view topic,
                                                 bool retain) const {
  const AccessRules::Verdict publish = RuleFor(client, auth::kPublish, topic);
  if (!publish.allowed || !retain) return publish;
  return RuleFor(client, auth::kRetain, topic);
}

AccessRules::Verdict Permissions::RuleForHistory(const Principal& client, std::string_view filter,
                                                 std::string_view topic) const {
  if (client.superuser) return {true, "superuser"};
  for (const AccessRules* const rules : {client.own_rules.get(), rules_.get()}) {
    if (rules == nullptr) continue;
    if (topic.empty()) {
      const auto [access, source] = rules->CheckFilter(client, auth::kHistory, filter);
      if (!source.empty()) return {access != auth::Access::kDeny, source};
    } else if (const Verdict verdict = rules->Check(client, auth::kHistory, topic, filter);
               !verdict.source.empty()) {
      return verdict;
    }
  }
  if (IsUnruled(client)) return {true, {}};
  return {false, "no rule grants the right `history`"};
}

AccessRules::FilterVerdict Permissions::RuleForFilter(const Principal& client,
                                                      std::string_view filter) const {
  const routing::ParsedFilter split = routing::ParseFilter(filter);
  if (!auth::ClientMayRead(split.topic_filter)) return {auth::Access::kDeny, kBrokersTopic};
  if (!env_.tenants.Contains(client, split.topic_filter))
    return {auth::Access::kDeny, kOutsideTenant};
  if (client.superuser) return {auth::Access::kAllow, "superuser"};
  const std::string_view group =
      client.prefix_bytes == 0 ? split.share_name : tenants::OwnGroupName(split.share_name);
  const auth::TopicAnswer answer =
      client.answers == nullptr
          ? auth::TopicAnswer::kIgnore
          : client.answers->Find(QuestionAboutFilter(filter, client.prefix_bytes));
  if (const std::string_view why = DenialBy(answer); !why.empty())
    return {auth::Access::kDeny, why};
  const bool granted = answer == auth::TopicAnswer::kAllow;
  AccessRules::FilterVerdict worst{auth::Access::kAllow, {}};
  for (const auth::Action action : {auth::kSubscribe, auth::kShare, auth::kTakeJobs}) {
    if (action == auth::kShare && !split.shared()) break;
    if (action == auth::kTakeJobs && !IsGroupOfQueue(env_, filter)) break;
    AccessRules::FilterVerdict verdict{auth::Access::kAllow, {}};
    if (client.own_rules != nullptr) {
      verdict = client.own_rules->CheckFilter(client, action, split.topic_filter, group);
      // If own_rules do not cover the filter, the node's decide. own_rules may still deny a part.
      if (verdict.access == auth::Access::kDeny && verdict.source.empty() && rules_ != nullptr) {
        verdict = rules_->CheckFilter(client, action, split.topic_filter, group);
        if (verdict.access == auth::Access::kAllow) verdict.access = auth::Access::kCheckEach;
      }
    } else if (rules_ != nullptr) {
      verdict = rules_->CheckFilter(client, action, split.topic_filter, group, granted);
    } else if (const Verdict unruled = WithoutRules(client); !unruled.allowed && !granted) {
      verdict = {auth::Access::kDeny, unruled.source};
    }
    if (verdict.access == auth::Access::kDeny)
      return {auth::Access::kDeny, action == auth::kTakeJobs ? kQueueNotGranted : verdict.source};
    if (worst.access == auth::Access::kAllow) worst = verdict;
  }
  if (client.own_rules != nullptr && client.own_rules->summary().denies_receive)
    worst.access = auth::Access::kCheckEach;
  if (granted) worst.source = kAnswered;
  return worst;
}

}  // namespace skein::shard

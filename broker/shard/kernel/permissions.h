// Which access rule decides what a client may do.
//
// Purpose: combines the topics that belong to the broker (auth/topic_rules.h), the node's access
// rules, the rules that came with a client's credentials, and the answers of its web server. It
// counts and logs nothing, so delivery, traces and `explain` all ask here. Thread: confined to the
// shard.
#pragma once

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/principal.h"
#include "broker/access/auth/topic_authority.h"
#include "broker/base/recent_map.h"
#include "broker/session/session.h"
#include "broker/shard/kernel/connection_table.h"

namespace skein::shard {

// The source of a denial for which the client's TopicAuthority has given no answer.
inline constexpr std::string_view kNotAsked = "acl_url has not been asked about this topic";
inline constexpr std::string_view kAnswered = "the answer of acl_url";

// filter: as in the subscription table. prefix_bytes: of the client's tenant.
auth::TopicQuestion QuestionAboutFilter(std::string_view filter, size_t prefix_bytes);

class Permissions : private Uses<Env, ConnectionTable, SubscriptionTable> {
 public:
  using Verdict = auth::AccessRules::Verdict;

  static constexpr size_t kSharedClaims = 10'000;  // the least recently used is forgotten

  explicit Permissions(Uses uses) : Uses(uses) {}

  // Returns the node's rules, or null if it has none.
  const auth::AccessRules* rules() const { return rules_.get(); }
  void SetRules(std::shared_ptr<const auth::AccessRules> rules) {
    rules_ = std::move(rules);
    ++epoch_;
  }
  // The same rules may decide otherwise, because other queues are declared.
  void Outdate() { ++epoch_; }
  // Changes with both.
  uint32_t epoch() const { return epoch_; }

  // Returns true if no rule applies: there are no rules, or the client is a superuser. A tenant's
  // client is never free.
  bool IsFree(const auth::Principal* client) const {
    if (client == nullptr) return rules_ == nullptr;
    return client->prefix_bytes == 0 && (client->superuser || IsUnruled(*client));
  }
  // Returns rules that another client has brought with its credentials, if they are the same. So a
  // fleet's rules exist once a shard.
  std::shared_ptr<const auth::AccessRules> Share(
      std::shared_ptr<const auth::AccessRules> rules) const;
  // Who a client is: the grant of an authenticator, and what the connection tells. Null for an
  // anonymous one without anything special.
  auth::PrincipalPtr MakePrincipal(const Connection& connection, std::string_view client_id,
                                   const auth::Grant& grant) const;
  // Returns the session's principal, or builds one from the client id and the connection.
  auth::Principal PrincipalOf(const session::Session& session) const;
  // Returns a question for each of the session's subscriptions, and for its will.
  std::vector<auth::TopicQuestion> StandingQuestionsOf(const session::Session& session) const;
  // Needs Session::asks_about_topics.
  bool HasUnansweredFilter(const session::Session& session) const;

  // filter, share_name: of the subscription, with kSubscribe, kShare and kTakeJobs.
  Verdict RuleFor(const auth::Principal& client, auth::Action action, std::string_view topic,
                  std::string_view filter = {}, std::string_view share_name = {}) const;
  Verdict RuleForPublish(const auth::Principal& client, std::string_view topic, bool retain) const;
  // filter: as in the SUBSCRIBE.
  auth::AccessRules::FilterVerdict RuleForFilter(const auth::Principal& client,
                                                 std::string_view filter) const;
  // The right `history`, which a reader of a stream needs beside that to subscribe. Where any rule
  // applies to the client, only a rule grants it: no default does, and no answer of a web server.
  // topic: of one message that the filter matches; empty: the filter itself is judged.
  Verdict RuleForHistory(const auth::Principal& client, std::string_view filter,
                         std::string_view topic = {}) const;
  // Decides whether the session may be given a message, on whatever way: live, from its queue,
  // retained, or through a shared group ("$share/name/filter"; empty: none).
  Verdict RuleForDelivery(const session::Session& session, std::string_view topic,
                          std::string_view group) const;
  // Applies RuleForDelivery(). Skips it if it is known to allow, or cannot be evaluated yet.
  bool MayDeliver(const session::Session& session, std::string_view topic,
                  std::string_view group) const;

 private:
  // A built-in user always is under rules, even if it has none.
  bool IsUnruled(const auth::Principal& client) const {
    return rules_ == nullptr && client.own_rules == nullptr && client.answers == nullptr &&
           !client.account;
  }
  Verdict RuleForSubscriber(const session::Session& session, const auth::Principal& client,
                            std::string_view topic) const;
  Verdict RuleForReceiver(const session::Session& session, const auth::Principal& client,
                          std::string_view topic, std::string_view group) const;

  std::shared_ptr<const auth::AccessRules> rules_;
  uint32_t epoch_ = 0;
  // By the hash of their claim.
  mutable RecentMap<size_t, std::weak_ptr<const auth::AccessRules>> shared_{kSharedClaims};
};

}  // namespace skein::shard

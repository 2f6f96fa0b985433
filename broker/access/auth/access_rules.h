// Who may do what to which topic.
//
// Purpose: an ordered list of rules, compiled once, asked often. The first rule that applies
// decides; if none does, `default_allow`. Owner: shared by shards and principals. Thread: immutable
// once built; any thread, no locks. Errors: none at run time; building refuses (see Add()).
// Limits: one pass over the rules that RuleIndex finds for the client and the topic, a step a topic
// level; no recursion.
//
// A rule names clients (all, by user name, client id or network address), actions and topic
// filters. In a filter `%u` and `%c` stand for the user name and the client id, as a level or a
// part of one: a client whose name is empty or contains '+', '#' or '/' is not covered by a rule
// with that placeholder when it allows, and is when it denies.
//
// The rights of a subscription. Its filter may be wider than a rule's filter, so three answers:
//   covered by an allowing rule before any denying rule touches it  -> kAllow
//   an allowing rule covers it, but a denying rule before that one overlaps it -> kCheckEach:
//     granted, and every message is asked about (ActionBit kSubscribe) with its own topic
//   else kDeny; with kOverlapping kCheckEach, if an allowing rule overlaps it
// `$share/group/filter` is asked with the inner filter and the right kShare besides kSubscribe.
// A message is asked about with its topic and the filter that it comes through, so that a literal
// rule decides it as it decided the subscription: where that was kAllow, every message is allowed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace skein::auth {

struct Principal;

// Bits of a rule's actions.
enum Action : uint8_t {
  kPublish = 1,
  kRetain = 2,     // publish with RETAIN set; asked besides kPublish
  kWill = 4,       // a will on this topic; asked besides kPublish (and kRetain)
  kSubscribe = 8,  // also: to be given a message with this topic
  kShare = 16,     // a shared subscription; asked besides kSubscribe
  kAllActions = 31,
  // To be given a message, whatever the subscription; asked besides kSubscribe. Only roles,
  // built-in users and dynamic security have such rules, and where none applies it is allowed.
  kReceive = 32,
  kHistory = 64,  // to read from a stream; asked besides kSubscribe
  // To take the jobs of a declared queue; asked besides kShare. No default grants it, and nobody
  // writes or stores it: see Rule::DecidesJobs().
  kTakeJobs = 128,
};
// What other brokers call publishing and subscribing.
inline constexpr uint8_t kAnyPublish = kPublish | kRetain | kWill;
inline constexpr uint8_t kAnySubscribe = kSubscribe | kShare;

enum class Access : uint8_t { kAllow, kDeny, kCheckEach };

// Which subscriptions an allowing rule grants.
enum class Grants : uint8_t {
  kCovered,      // those that it covers whole
  kOverlapping,  // also wider ones, of which only what is allowed is delivered: as mosquitto does
};

// One rule as it is read from a file. Empty lists mean "any".
struct Rule {
  // Of the filters. In an acl_file's `topic` line %u and %c are text; its `pattern` line decides
  // as mosquitto does, or more strictly.
  enum class Syntax : uint8_t { kOurs, kAclTopic, kAclPattern };

  bool allow = false;
  uint8_t actions = kAllActions;
  std::vector<std::string> users;       // as client_ids; none matches an anonymous client
  std::vector<std::string> client_ids;  // exact; a trailing '*' matches any rest
  std::vector<std::string> addresses;   // "192.0.2.0/24", "2001:db8::/32", "192.0.2.7"
  bool anonymous_only = false;          // clients without a user name
  std::vector<std::string> filters;     // topic filters, which may have "%u" and "%c"
  bool literal = false;                 // filters are compared as text: '+', '#' are no wildcards
  std::string source;                   // "acl.yaml:12", for the audit log
  Syntax syntax = Syntax::kOurs;
  bool wildcards_only = false;  // a denial that applies only to filters with + or #
  // Share names, matched as client_ids are. The rule then applies only to these shared groups.
  std::vector<std::string> groups = {};
  bool skips_built_in_users = false;

  // A right to read is no right to remove. So every denial of kShare holds for kTakeJobs, but a
  // grant only if it names groups or allows all actions.
  bool DecidesJobs() const {
    return (actions & kShare) != 0 &&
           (!allow || !groups.empty() || (actions & kAllActions) == kAllActions);
  }
};

// The source of what is allowed on a listener without rules, if other listeners have some.
inline constexpr std::string_view kOpenListener = "no rules on this listener";

// What is kept of the JSON of rules that came with credentials; see claim_rules.h.
struct Claim {
  std::string text;
  std::vector<std::string> flaws = {};  // of grants; each names the rule and the cause
};

class AccessRules {
 public:
  explicit AccessRules(bool default_allow, Grants grants = Grants::kCovered);
  ~AccessRules();
  AccessRules(const AccessRules&) = delete;

  // Appends a rule. INVALID_ARGUMENT says what is wrong (a bad filter, a bad address); nothing is
  // added then.
  absl::Status Add(const Rule& rule);

  // `rest` is asked after these rules and what was appended before. It is shared, not copied.
  void Append(std::shared_ptr<const AccessRules> rest);

  // Clients of that listener are judged by `rules` alone.
  void SetRulesOf(const std::string& listener, std::shared_ptr<const AccessRules> rules);

  struct Verdict {
    bool allowed = false;
    std::string_view source;  // of the rule that decided; empty: the default
  };
  // Publish, retain or will to a topic name; or (kSubscribe, kShare) to be given a message with it,
  // through a subscription to `filter`. One action. superuser is the caller's to look at.
  // group: the share name, if that subscription is shared.
  Verdict Check(const Principal& client, Action action, std::string_view topic,
                std::string_view filter = {}, std::string_view group = {}) const;
  // The same, but nullopt if no rule applies.
  std::optional<Verdict> Find(const Principal& client, Action action, std::string_view topic,
                              std::string_view filter = {}, std::string_view group = {}) const;

  struct FilterVerdict {
    Access access = Access::kDeny;
    std::string_view source;
  };
  // kSubscribe or kShare to a topic filter (without "$share/group/").
  // granted: what no rule denies is allowed, whatever the default is.
  FilterVerdict CheckFilter(const Principal& client, Action action, std::string_view filter,
                            std::string_view group = {}, bool granted = false) const;

  // For a declared queue that no rule names. Returns the sources of the grants that let clients
  // share its topics, but not take its jobs. An empty source stands for the default.
  std::vector<std::string_view> GrantsShortOfQueue(std::string_view name,
                                                   std::string_view from) const;

  // Its text is empty unless the rules came with credentials.
  const Claim& claim() const { return claim_; }
  void set_claim(Claim claim) { claim_ = std::move(claim); }

  size_t size() const;
  // An estimate of their memory. It leaves out appended rules that others hold too, such as roles.
  uint64_t OwnBytes() const;
  bool default_allow() const { return default_allow_; }
  // True if the rules that judge this client are from another broker's file.
  bool AreForeignFor(const Principal& client) const;
  void set_foreign() { foreign_ = true; }
  // These rules see a tenant's topics with their prefix, as those of mosquitto do.
  void set_whole_topics() { whole_topics_ = true; }

  // What the rules have in them, whomever they name.
  struct Summary {
    bool literal_wildcards = false;  // what a message may do can depend on its subscription
    bool denies_receive = false;     // some rule denies kReceive
    bool names_events = false;       // a filter below $events
    std::string trusts_client_id;    // source of the first rule that allows by %c alone
    std::string anonymous_topic;  // source of the first acl_file grant for anonymous clients only
  };
  const Summary& summary() const { return summary_; }

 private:
  struct Impl;
  // What the broker says about itself and its clients is for those whom a rule lets have it.
  bool DefaultFor(Action action, std::string_view topic) const;
  std::string_view AsSeen(const Principal& client, std::string_view topic) const;
  void Summarize(const Rule& rule);

  std::unique_ptr<Impl> impl_;
  Claim claim_;
  Summary summary_;
  bool foreign_ = false;
  bool whole_topics_ = false;
  const bool default_allow_;
  const Grants grants_;
};

}  // namespace skein::auth

#include "cmd/skeinmqctl/lost_rights.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/principal.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/operations/queues.h"
#include "broker/admin/operations/settings.h"
#include "broker/admin/operations/traces.h"
#include "broker/mqtt/due.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/permissions.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

// The configuration in force, by keys such as "listeners[0].name".
class RunningConfig {
 public:
  explicit RunningConfig(const ops::Config& config) {
    for (const ops::ConfigValue& each : config.values)
      values_[each.key] = each.value;
  }

  // Returns true if allow_without_rules is what gives built-in users their rights somewhere.
  bool OpensToBuiltInUsers() const {
    if (Get("authorization.allow_without_rules") != "true" || !Get("authorization.file").empty())
      return false;
    for (const std::string& login : Entries("authentication")) {
      if (Get(login + "type") != "builtin" && Get(login + "registered") != "true") continue;
      for (const std::string& listener : Entries("listeners")) {
        const std::vector<std::string> asked =
            auth::SplitAtCommas(Get(listener + "authentication"));
        if (Get(listener + "authorization_file").empty() &&
            std::ranges::count(asked, Get(login + "name")) > 0)
          return true;
      }
    }
    return false;
  }

  std::vector<std::string> TokenLoginsWithoutAudience() const {
    std::vector<std::string> names;
    for (const std::string& login : Entries("authentication")) {
      if (Get(login + "type") == "jwt" && Get(login + "audience").empty())
        names.push_back(Get(login + "name"));
    }
    return names;
  }

 private:
  std::string Get(const std::string& key) const {
    return values_.contains(key) ? values_.at(key) : "";
  }
  // Returns "LIST[0].", "LIST[1]." and so on.
  std::vector<std::string> Entries(const char* list) const {
    std::vector<std::string> entries;
    while (values_.contains(absl::StrCat(list, "[", entries.size(), "].name")))
      entries.push_back(absl::StrCat(list, "[", entries.size(), "]."));
    return entries;
  }

  std::map<std::string, std::string> values_;
};

std::shared_ptr<auth::AccessRules> CompileListed(const std::vector<ops::Rule>& listed) {
  std::vector<auth::Rule> rules;
  AppendRules(ops::ToAny(listed), &rules).IgnoreError();  // the node has accepted them
  auto compiled = std::make_shared<auth::AccessRules>(false);
  for (const auth::Rule& rule : rules)
    compiled->Add(rule).IgnoreError();
  return compiled;
}

// Returns the filter with which the user joins the queue; empty: the queue is outside its tenant.
std::string WorkerFilterFor(const ops::User& user, const ops::WorkQueue& queue) {
  if (!user.tenant) return queue.worker_filter.value_or("");
  const std::string own = queue.tenant_worker_filter.value_or("");
  if (own.empty()) return {};
  const std::string ending =
      "/" + *user.tenant + "/" + std::string(routing::ParseFilter(own).topic_filter);
  return queue.worker_filter.value_or("").ends_with(ending) ? own : "";
}

class RightsSurvey {
 public:
  explicit RightsSurvey(AskedNode* node) : node_(*node) {}

  std::optional<std::vector<LostRight>> Run() {
    const auto config = node_.Ask<ops::GetConfig>();
    if (!config || !AskQueues() || !AskRoles()) return std::nullopt;
    const RunningConfig running(*config);
    open_ = running.OpensToBuiltInUsers();
    // There may be a million users, so no page is kept.
    const auto review = [this](const ops::User& user) { return ReviewUser(user), false; };
    if (!AskPages<ops::ListUsers>(node_, {}, &ops::Users::users, {.all = true}, review))
      return std::nullopt;
    for (const ops::WorkQueue& queue : queues_) {
      if (!ReviewOtherWorkers(queue)) return std::nullopt;
    }
    for (const std::string& name : running.TokenLoginsWithoutAudience()) {
      lost_.push_back({"the users of authenticator " + auth::Quoted(name),
                       "may lose their logins: tokens that have the claim aud are refused",
                       "set the authenticator's audience"});
    }
    return ReviewDelayedTopics() ? std::optional(std::move(lost_)) : std::nullopt;
  }

 private:
  // The broker itself schedules such a publish, and judges the right to its final topic.
  bool ReviewDelayedTopics() {
    const auto all = node_.Ask<ops::ListConnectors>();
    if (!all) return false;
    for (const ops::Connector& connector : all->connectors) {
      for (const std::string& filter : ops::ValueOrEmpty(connector.topics)) {
        if (!filter.starts_with(mqtt::kDelayedPrefix)) continue;
        lost_.push_back({"the publishers to " + auth::Quoted(filter),
                         "may lose their messages at cluster version 6, which bypass " +
                             auth::Quoted(connector.name),
                         "before you finalize, grant them the final topics"});
      }
    }
    return true;
  }

  bool AskQueues() {
    const auto all = node_.Ask<ops::ListQueues>();
    if (!all) return false;
    node_.TellSilent(all->silent_nodes);
    for (const ops::WorkQueue& listed : all->queues) {
      if (!listed.settings || !listed.worker_filter) continue;
      const auto queue = node_.Ask<ops::GetQueue>({{listed.name}});
      if (!queue) return false;
      queues_.push_back(*queue);
      for (const ops::QueueWorker& worker : ops::ValueOrEmpty(queue->worker_list))
        unjudged_.insert(worker.username.value_or(""));
    }
    return true;
  }

  bool AskRoles() {
    const auto all = AskPages<ops::ListRoles>(node_, {}, &ops::Roles::roles, {.all = true});
    if (!all) return false;
    for (const ops::UserRole& role : all->roles)
      roles_[role.name] = CompileListed(role.rules);
    return true;
  }

  void ReviewUser(const ops::User& user) {
    if (user.superuser) return;
    const std::string who = "user " + auth::Quoted(user.name);
    if (FollowsNodeRules(user)) {
      if (open_) lost_.push_back({who, "loses all topics", "give it a role"});
      return;
    }
    unjudged_.erase(user.name);
    const std::shared_ptr<auth::AccessRules> rules = CompileListed(user.rules);
    for (const std::string& role : user.roles) {
      if (roles_.contains(role)) rules->Append(roles_.at(role));
    }
    const std::string tenant = user.tenant.value_or("");
    const auth::Principal client{
        std::string(tenants::OwnClientId(tenant, user.client_id.value_or(""))),
        std::string(tenants::OwnUserName(tenant, user.name)), auth::kAnyAddress};
    for (const ops::WorkQueue& queue : queues_) {
      const std::string filter = WorkerFilterFor(user, queue);
      if (filter.empty()) continue;
      const routing::ParsedFilter group = routing::ParseFilter(filter);
      const auto may = [&](auth::Action action) {
        return rules->CheckFilter(client, action, group.topic_filter, group.share_name).access !=
               auth::Access::kDeny;
      };
      if (!may(auth::kSubscribe) || !may(auth::kShare) || may(auth::kTakeJobs)) continue;
      lost_.push_back({who, "loses the jobs of queue " + auth::Quoted(queue.name),
                       "if it is a worker, grant it --share " +
                           auth::Quoted(filter.substr(filter.find('/') + 1))});
    }
  }

  // Workers whose rights come from a file or from their credentials. Asks once for each user.
  bool ReviewOtherWorkers(const ops::WorkQueue& queue) {
    std::set<std::string> asked;
    for (const ops::QueueWorker& worker : ops::ValueOrEmpty(queue.worker_list)) {
      const std::string user = worker.username.value_or("");
      if (!worker.subscribed || !unjudged_.contains(user) || !asked.insert(user).second) continue;
      ops::ExplainTopic::Parameters question;
      question.topic = *queue.worker_filter;
      question.client_id = worker.client_id;
      question.subscribe = true;
      const auto answer = node_.Ask<ops::ExplainTopic>({question});
      if (!answer) return false;
      const ops::Nullable<ops::Publisher>& judged = answer->subscriber;
      const std::string rule = judged ? judged->rule.value_or("") : "unknown";  // empty: no rules
      if (rule.empty() || rule == "superuser" || rule == auth::kOpenListener ||
          rule == shard::kAnswered)
        continue;
      lost_.push_back({user.empty() ? "anonymous clients" : "user " + auth::Quoted(user),
                       "may lose the jobs of queue " + auth::Quoted(queue.name),
                       "its grant (" + rule + ") has to name the queue, or to allow all actions"});
    }
    return true;
  }

  AskedNode& node_;
  bool open_ = false;
  std::vector<ops::WorkQueue> queues_;
  std::map<std::string, auth::RulesPtr> roles_;
  std::set<std::string> unjudged_;  // users of workers, except built-in users with rules
  std::vector<LostRight> lost_;
};

}  // namespace

std::optional<std::vector<LostRight>> RightsLostByUpgrade(AskedNode& node) {
  return RightsSurvey(&node).Run();
}

}  // namespace skein::ctl

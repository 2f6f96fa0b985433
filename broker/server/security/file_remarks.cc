#include "broker/server/security/file_remarks.h"

#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/connectors/io/workers.h"

namespace skein::security {
namespace {

void ReviewSecrets(const config::Config& config, Remarks* remarks) {
  const auto read = [&](const std::string& file) { return ReadLine(file, remarks); };
  read(config.cluster_etcd_password_file).IgnoreError();
  for (const config::Authenticator& each : config.authentication)
    read(each.secret_file).IgnoreError();
  const auto read_named = [&](const std::string& name) {
    return read(config.secrets_dir + "/" + name);
  };
  for (connectors::Spec spec : config.connectors) {
    if (!connectors::ResolveSecrets(read_named, &spec).ok()) continue;
    for (const std::string& warning : connectors::SpecWarnings(spec))
      remarks->Warn("connector '" + spec.name + "'", warning);
  }
}

bool AdmitsWithoutRuleFile(const config::Config& config, const std::string& authenticator) {
  return config.authorization_file.empty() &&
         absl::c_any_of(config.listeners, [&](const config::Listener& listener) {
           return listener.authorization_file.empty() &&
                  absl::c_linear_search(listener.authentication, authenticator);
         });
}

}  // namespace

Remarks RemarksOnFiles(const config::Config& config) {
  Remarks remarks;
  ReviewSecrets(config, &remarks);
  return remarks;
}

bool LeavesClientIdOpen(const config::Authenticator& authenticator) {
  return !authenticator.client_id_must_match && !authenticator.key_is_client_id &&
         authenticator.client_id_claim.empty();
}

void WarnOfRules(const config::Config& config, const std::string& file,
                 const auth::AccessRules& rules, std::vector<std::string>* warnings) {
  const auth::AccessRules::Summary& summary = rules.summary();
  if (!summary.trusts_client_id.empty() && !config.user_name_is_client_id &&
      absl::c_any_of(config.authentication, LeavesClientIdOpen)) {
    warnings->push_back(summary.trusts_client_id +
                        ": %c allows by the client id, and a user can connect with another "
                        "device's; use %u, or set security.user_name_is_client_id: true");
  }
  const bool admits_anonymous = absl::c_any_of(config.listeners, [&](const config::Listener& each) {
    const std::string& own = each.authorization_file;
    return each.allow_anonymous && (own.empty() ? config.authorization_file : own) == file;
  });
  if (!summary.anonymous_topic.empty() && (!admits_anonymous || file.ends_with("vmq.acl"))) {
    warnings->push_back(
        absl::StrCat(summary.anonymous_topic,
                     ": 'topic' lines before the first 'user' are for anonymous clients only",
                     admits_anonymous ? "" : ", and no listener with these rules admits any",
                     "; for a file of VerneMQ, set authorization.acl_format: vernemq"));
  }
  const bool has_events = config.presence_events || !config.receipts.empty();
  if (has_events && rules.default_allow() && !summary.names_events) {
    warnings->push_back(file +
                        ": 'default: allow' does not reach $events; add a rule for the clients "
                        "that read presence events or receipts");
  }
}

void NoteAbsentRights(const config::Config& config, const config::RuleFiles& files,
                      Remarks* remarks) {
  for (const config::Authenticator& each : config.authentication) {
    const std::string where = "authentication '" + each.name + "'";
    if (each.type == config::AuthenticatorType::kJwt && each.audience.empty())
      remarks->Note(where, "it refuses tokens that have the claim aud; if yours do, set audience");
    if (each.uses_builtin_users() && config.allow_without_rules &&
        AdmitsWithoutRuleFile(config, each.name)) {
      remarks->Note(where,
                    "authorization.allow_without_rules does not cover built-in users; give each "
                    "of them a role or a rule");
    }
  }
  for (const DeclaredQueue& queue : config.queues) {
    const std::string remedy =
        absl::StrCat(" lets no worker take the jobs of the queue '", queue.name,
                     "'; workers need a rule with groups: [", queue.name,
                     "], or allow: all (readwrite in an acl_file)");
    for (const auto& [file, rules] : files) {
      for (const std::string_view source : rules->GrantsShortOfQueue(queue.name, queue.from)) {
        source.empty() ? remarks->Note(file, "'default: allow'" + remedy)
                       : remarks->Note(source, "this grant" + remedy);
      }
    }
  }
}

}  // namespace skein::security

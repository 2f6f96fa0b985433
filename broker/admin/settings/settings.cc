// Requests about how nodes are set up.
//
// Purpose: bans, configuration, reload, log level. What changes nodes is done on all of
// them, and the answer says how each has taken it. Thread: any of the API's.
#include "broker/admin/settings/settings.h"

#include <array>
#include <nlohmann/json.hpp>
#include <set>

#include "absl/time/clock.h"
#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/differences.h"
#include "broker/admin/on_all_nodes.h"
#include "broker/base/time_text.h"
#include "broker/server/logins/external_logins.h"

namespace skein::admin {
namespace {

// --- bans ---

// By auth::BanKind.
constexpr std::array kBanTargets = {&ops::BanTarget::client_id, &ops::BanTarget::user_name,
                                    &ops::BanTarget::address};
constexpr size_t kLongestBanNote = 256;

absl::StatusOr<auth::Ban> BanOfTarget(const ops::BanTarget& target) {
  std::vector<auth::Ban> named;
  for (size_t i = 0; i < kBanTargets.size(); ++i) {
    if (const auto& who = target.*kBanTargets[i])
      named.push_back({static_cast<auth::BanKind>(i), *who});
  }
  if (named.size() == 1 && !named[0].who.empty()) return named[0];
  return absl::InvalidArgumentError(ops::kWrongBanTarget);
}

ops::Ban RowOfBan(const auth::Ban& ban, const std::string& node) {
  ops::Ban row{.until = ops::TimeOrNull(ban.until), .note = ban.note};
  row.*kBanTargets[static_cast<size_t>(ban.kind)] = ban.who;
  row.source = ban.configured ? "configuration" : ban.shared ? "operator" : "flapping";
  if (!ban.shared) row.node = node;
  return row;
}

absl::StatusOr<TimeMs> EndOfBan(const ops::NewBan& ban) {
  const TimeMs now = absl::ToUnixMillis(absl::Now());
  if (ban.seconds && ban.until) return absl::InvalidArgumentError("seconds: either this or until");
  if (ban.seconds) return now + static_cast<TimeMs>(*ban.seconds) * 1'000;
  if (!ban.until || !*ban.until) return kNever;
  absl::Time until;
  if (!absl::ParseTime(absl::RFC3339_full, **ban.until, &until, nullptr))
    return absl::InvalidArgumentError(ops::kWrongBanEnd);
  if (absl::ToUnixMillis(until) <= now) return absl::InvalidArgumentError("until: it is over");
  return absl::ToUnixMillis(until);
}

Result<ops::ListBans::Part> ListOwnBans(const ApiOptions& api,
                                        const Call<ops::ListBans>& /*call*/) {
  ASSIGN_OR_RETURN(const std::vector<auth::Ban> bans, api.settings->Bans());
  ops::ListBans::Part part;
  for (const auth::Ban& ban : bans)
    part.bans.push_back(RowOfBan(ban, api.node_name()));
  return part;
}

// What all nodes have is told once.
Result<ops::Bans> ListAllBans(const ApiOptions& api, const Call<ops::ListBans>& call) {
  const Result<ops::ListBans::Part> mine = ListOwnBans(api, call);
  if (!mine.has_value()) return mine.ToResponse();
  PartsFor<ops::ListBans> parts = GatherParts(api, call, mine);
  ops::Bans all{{parts.silent}};
  std::set<std::string> seen;
  for (ops::Ban& ban : parts.TakeRows(&ops::ListBans::Part::bans)) {
    if (seen.insert(ops::Encode(ban)).second) all.bans.push_back(std::move(ban));
  }
  return all;
}

// A ban that could not be stored may be in force all the same.
void AuditBan(const ApiOptions& api, const Request& request, const char* action,
              const auth::Ban& ban, const absl::Status& outcome) {
  constexpr std::array kKindNames = {"client_id", "user_name", "address"};
  if (!outcome.ok() && !absl::IsUnavailable(outcome)) return;
  api.log->Log(LogLevel::kAudit, "ban.changed",
               {{"operator", request.who},
                {"peer", request.peer},
                {"action", action},
                {"kind", kKindNames[static_cast<size_t>(ban.kind)]},
                {"banned", ban.who},
                {"until", ban.until == kNever ? "" : TimeText(ban.until)},
                {"outcome", outcome.ok() ? "applied" : "unknown"}});
}

Result<ops::Ban> AddBan(const ApiOptions& api, const Call<ops::CreateBan>& call) {
  ASSIGN_OR_RETURN(auth::Ban ban, BanOfTarget(call.body));
  ASSIGN_OR_RETURN(ban.until, EndOfBan(call.body));
  if (call.body.note.size() > kLongestBanNote) return Fail(400, ops::kWrongBanNote);
  ban.note = call.body.note;
  ban.shared = true;
  const absl::Status status = api.settings->AddBan(ban);
  AuditBan(api, call.request, "ban.add", ban, status);
  if (!status.ok()) return status;
  return RowOfBan(ban, api.node_name());
}

Result<ops::DeletedBan> RemoveBan(const ApiOptions& api, const Call<ops::DeleteBan>& call) {
  ASSIGN_OR_RETURN(const auth::Ban ban, BanOfTarget(call.parameters));
  const absl::Status status = api.settings->RemoveBan(ban.kind, ban.who);
  AuditBan(api, call.request, "ban.remove", ban, status);
  if (!status.ok()) return status;
  return ops::DeletedBan{true};
}

// --- the configuration and the log level ---

ops::Config ShowOwnConfig(const ApiOptions& api, const Call<ops::GetConfig>& /*call*/) {
  return {api.node_name(), api.settings->Config()};
}

Result<ops::Config> ShowConfigOfNode(const ApiOptions& api, const Call<ops::GetConfig>& call) {
  const std::string node = call.parameters.node.value_or(api.node_name());
  if (node == api.node_name()) return ShowOwnConfig(api, call);
  const PeerAnswers other = AskPeers(api.peers, call.request, {call.request.who, node});
  if (!other.answers.empty()) return other.answers.front().response;
  if (!other.silent.empty()) return Fail(503, "node '" + node + "' is silent");
  return Fail(404, "node: there is no node '" + node + "'");
}

Result<ops::ReloadConfig::Part> ReloadThisNode(const ApiOptions& api,
                                               const Call<ops::ReloadConfig>& /*call*/) {
  const absl::Status status = api.settings->Reload();
  ops::ReloadConfig::Part part{.reloaded = status.ok(), .settings = api.settings->Digests()};
  if (status.ok()) return part;
  part.error = std::string(status.message());
  return {part, absl::IsFailedPrecondition(status) ? 409 : 503};
}

Result<ops::Reloaded> ReloadAllNodes(const ApiOptions& api, const Call<ops::ReloadConfig>& call) {
  std::map<std::string, config::Digests> settings;
  const auto fill = [&settings](const ops::ReloadConfig::Part& part, ops::ReloadedNode* row) {
    row->reloaded = part.reloaded;
    settings[row->node] = part.settings;
  };
  ops::Reloaded all = RunOnAllNodes(api, call, ReloadThisNode(api, call), fill);
  all.differing_settings = FindDifferingSettings(settings);
  return ConflictIfError(std::move(all));
}

ops::LogLevel ShowOwnLogLevel(const ApiOptions& api, const Call<ops::GetLogLevel>& /*call*/) {
  return {std::string(ops::kLogLevels[static_cast<size_t>(api.settings->log_level())])};
}

ops::LogLevel SetOwnLogLevel(const ApiOptions& api, const Call<ops::PutLogLevel>& call) {
  api.log->Log(LogLevel::kAudit, "log.level_changed",
               {{"operator", call.request.who},
                {"peer", call.request.peer},
                {"from", ShowOwnLogLevel(api, {call.request}).level},
                {"to", call.body.level}});
  api.settings->set_log_level(*ParseEnum<LogLevel>(call.body.level, ops::kLogLevels));
  return call.body;
}

template <class Op, auto kOwnPart>
ops::LogLevels LogLevelsOfAllNodes(const ApiOptions& api, const Call<Op>& call) {
  const ops::LogLevel mine = kOwnPart(api, call);
  const auto fill = [](const auto& part, ops::NodeLogLevel* row) { row->level = part.level; };
  ops::LogLevels all = RunOnAllNodes(api, call, mine, fill);
  all.level = mine.level;
  return all;
}

// --- authenticators ---

Result<ops::LoginTrial> TryLogin(const ApiOptions& api, const Call<ops::TryAuthenticator>& call) {
  const std::string& name = call.parameters.name;
  const auto database = api.logins == nullptr ? nullptr : api.logins->FindDatabase(name);
  if (database == nullptr) return Fail(404, "there is no postgres authenticator '" + name + "'");
  const ops::TrialLogin& login = call.body;
  const logins::LoginNames names{login.user_name, login.client_id, login.cert_common_name,
                                 login.tenant};
  ASSIGN_OR_RETURN(const nlohmann::json trial, database->Try(names, api.users->tenants()));
  ASSIGN_OR_RETURN(ops::LoginTrial answer, ops::FromJson<ops::LoginTrial>(trial));
  return answer;
}

Result<ops::Rechecked> RecheckOwnLogins(const ApiOptions& api,
                                        const Call<ops::RecheckLogins>& call) {
  if (api.logins == nullptr) return Fail(404, "there are no authenticators");
  ASSIGN_OR_RETURN(const size_t connections,
                   api.logins->Recheck(call.parameters.name, call.body.user_name));
  return ops::Rechecked{.connections = connections};
}

Result<ops::Rechecked> RecheckAllLogins(const ApiOptions& api,
                                        const Call<ops::RecheckLogins>& call) {
  Result<ops::Rechecked> mine = RecheckOwnLogins(api, call);
  if (!mine.has_value()) return mine;
  PartsFor<ops::RecheckLogins> parts = GatherParts(api, call, mine);
  parts.CountRefusalsAsSilent();
  ops::Rechecked all{{parts.silent}};
  for (const auto& each : parts.answers)
    all.connections += each.value ? each.value->connections : 0;
  return all;
}

}  // namespace

void AddSettingsRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListBans>(&api, ListOwnBans, ListAllBans);
  router->Add<ops::CreateBan>(&api, AddBan);
  router->Add<ops::DeleteBan>(&api, RemoveBan);
  router->Add<ops::GetConfig>(&api, ShowOwnConfig, ShowConfigOfNode);
  router->Add<ops::TryAuthenticator>(&api, TryLogin);
  router->Add<ops::RecheckLogins>(&api, RecheckOwnLogins, RecheckAllLogins);
  router->Add<ops::ReloadConfig>(&api, ReloadThisNode, ReloadAllNodes);
  router->Add<ops::GetLogLevel>(&api, ShowOwnLogLevel,
                                LogLevelsOfAllNodes<ops::GetLogLevel, ShowOwnLogLevel>);
  router->Add<ops::PutLogLevel>(&api, SetOwnLogLevel,
                                LogLevelsOfAllNodes<ops::PutLogLevel, SetOwnLogLevel>);
}

}  // namespace skein::admin

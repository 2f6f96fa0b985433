// Requests about how nodes are set up.
//
// Purpose: bans, configuration, reload, log level. What changes nodes is done on all of
// them, and the answer says how each has taken it. Thread: any of the API's.
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "broker/access/users/directory.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/differences.h"
#include "broker/admin/gather.h"
#include "broker/admin/settings/settings.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/base/time_text.h"
#include "broker/base/typed_text.h"
#include "broker/server/logins/external_logins.h"

namespace skein::admin {
namespace {

constexpr std::array<std::string_view, 5> kLevels = {"trace", "debug", "info", "warn", "error"};
constexpr std::array<const char*, 3> kBanFields = {"client_id", "user_name", "address"};
constexpr size_t kLongestNote = 256;

// Exactly one of the three.
template <typename Find>
absl::StatusOr<auth::Ban> NameOfBan(Find find) {
  std::optional<auth::Ban> name;
  bool wrong = false;
  for (size_t i = 0; i < kBanFields.size(); ++i) {
    const std::optional<std::string> who = find(kBanFields[i]);
    if (!who) continue;
    wrong |= name.has_value() || who->empty();
    name = auth::Ban{static_cast<auth::BanKind>(i), *who};
  }
  if (!name || wrong)
    return absl::InvalidArgumentError("one of client_id, user_name and address is needed");
  return *name;
}

Json BanJson(const auth::Ban& ban, const std::string& node) {
  Json json;
  for (size_t i = 0; i < kBanFields.size(); ++i)
    json[kBanFields[i]] = static_cast<size_t>(ban.kind) == i ? Json(ban.who) : Json();
  json["until"] = TimeOf(ban.until);
  json["note"] = ban.note;
  json["source"] = ban.configured ? "configuration" : ban.shared ? "operator" : "flapping";
  json["node"] = ban.shared ? Json() : Json(node);
  return json;
}

absl::StatusOr<TimeMs> EndOf(const Json& body) {
  const TimeMs now = absl::ToUnixMillis(absl::Now());
  if (body.contains("seconds") && body.contains("until"))
    return absl::InvalidArgumentError("seconds: either this or until");
  if (body.contains("seconds")) {
    const Json& seconds = body["seconds"];
    if (!seconds.is_number_unsigned() || seconds.get<uint64_t>() == 0 ||
        seconds.get<uint64_t>() > 3'153'600'000)
      return absl::InvalidArgumentError("seconds: a number from 1 to 3153600000");
    return now + static_cast<TimeMs>(seconds.get<uint64_t>()) * 1'000;
  }
  if (!body.contains("until") || body["until"].is_null()) return kNever;
  absl::Time until;
  std::string error;
  if (!body["until"].is_string() ||
      !absl::ParseTime(absl::RFC3339_full, body["until"].get<std::string>(), &until, &error))
    return absl::InvalidArgumentError("until: a time as 2027-01-31T12:00:00Z");
  if (absl::ToUnixMillis(until) <= now) return absl::InvalidArgumentError("until: it is over");
  return absl::ToUnixMillis(until);
}

std::string_view NameOfLevel(LogLevel level) {
  return kLevels[static_cast<size_t>(level)];
}

// For a request with ?node=NAME of another node: what that one says.
Response AskOther(const ApiOptions& api, const Request& request, const std::string& node) {
  const PeerAnswers answers = api.peers == nullptr ? PeerAnswers() : api.peers->Ask(request, node);
  if (!answers.answers.empty()) return answers.answers.front().response;
  if (!answers.silent.empty()) return Fail(503, absl::StrCat("node '", node, "' is silent"));
  return Fail(404, absl::StrCat("node: there is no node '", node, "'"));
}

Reply ListBans(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const std::vector<auth::Ban> bans, api.settings->Bans());
  Json mine;
  mine["bans"] = Json::array();
  for (const auth::Ban& ban : bans)
    mine["bans"].push_back(BanJson(ban, api.node_name()));
  Parts parts = Gather(request, api.peers, api.node_name(), Ok(mine));
  if (request.from_node) return Ok(mine);
  // What all nodes have is told once.
  std::set<std::string> seen;
  Json json;
  json["bans"] = Json::array();
  for (Json& row : RowsOf(&parts, "bans")) {
    if (seen.insert(JsonText(row)).second) json["bans"].push_back(std::move(row));
  }
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

// A ban that could not be stored may be in force all the same.
void AuditBan(const ApiOptions& api, const Request& request, const char* action,
              const auth::Ban& ban, const absl::Status& outcome) {
  if (!outcome.ok() && !absl::IsUnavailable(outcome)) return;
  api.log->Log(LogLevel::kAudit, "ban.changed",
               {{"operator", request.who},
                {"peer", request.peer},
                {"action", action},
                {"kind", kBanFields[static_cast<size_t>(ban.kind)]},
                {"banned", ban.who},
                {"until", ban.until == kNever ? "" : TimeText(ban.until)},
                {"outcome", outcome.ok() ? "applied" : "unknown"}});
}

Reply AddBan(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto body, BodyOf(request));
  const auto name = NameOfBan([&](const char* field) -> std::optional<std::string> {
    if (!body.contains(field) || body[field].is_null()) return std::nullopt;
    return StringOf(body, field);
  });
  if (!name.ok()) return name.status();
  ASSIGN_OR_RETURN(const auto until, EndOf(body));
  auth::Ban ban = *name;
  ban.until = until;
  if (body.contains("note")) {
    if (!body["note"].is_string() || body["note"].get<std::string>().size() > kLongestNote)
      return Fail(400, "note: a text of at most 256 bytes");
    ban.note = body["note"].get<std::string>();
  }
  ban.shared = true;
  const absl::Status status = api.settings->AddBan(ban);
  AuditBan(api, request, "ban.add", ban, status);
  if (!status.ok()) return status;
  return Ok(BanJson(ban, api.node_name()), 201);
}

Response RemoveBan(const ApiOptions& api, const Request& request) {
  const auto name = NameOfBan([&](const char* field) { return ParameterOf(request, field); });
  if (!name.ok()) return Fail(name.status());
  const absl::Status status = api.settings->RemoveBan(name->kind, name->who);
  AuditBan(api, request, "ban.remove", *name, status);
  // A ban for flapping is of one node only.
  return FirstOf(request, api.peers, status.ok() ? Ok({{"deleted", true}}) : Fail(status));
}

Response ShowConfig(const ApiOptions& api, const Request& request) {
  const std::string node = ParameterOf(request, "node").value_or(api.node_name());
  if (node != api.node_name() && !request.from_node) return AskOther(api, request, node);
  Json json;
  json["node"] = api.node_name();
  json["values"] = Json::array();
  for (const ConfigValue& value : api.settings->Config())
    json["values"].push_back(
        {{"key", value.key}, {"value", value.value}, {"source", value.source}});
  return Ok(json);
}

Response Reload(const ApiOptions& api, const Request& request) {
  const absl::Status status = api.settings->Reload();
  Json mine = {{"reloaded", status.ok()}};
  if (!status.ok()) mine["error"] = std::string(status.message());
  mine[kDigestsField] = api.settings->Digests();
  const int code = status.ok() ? 200 : absl::IsFailedPrecondition(status) ? 409 : 503;
  Response all = OnAll(api, request, Ok(mine, code));
  if (request.from_node) return all;
  Json json = Json::parse(all.body);
  std::map<std::string, config::Digests> settings;
  for (Json& node : json["nodes"]) {
    settings[StringOf(node, "node")] = DigestsIn(node);
    node.erase(kDigestsField);
  }
  if (const auto differences = config::FindDifferences(settings); !differences.empty())
    json["differing_settings"] = DifferencesJson(differences);
  return Ok(json, all.status);
}

Response ShowLogLevel(const ApiOptions& api, const Request& request) {
  const Json mine = {{"level", NameOfLevel(api.settings->log_level())}};
  Response response = OnAll(api, request, Ok(mine));
  if (request.from_node) return response;
  Json json = mine;
  json.update(Json::parse(response.body));
  return Ok(json);
}

Reply SetLogLevel(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto body, BodyOf(request));
  const std::string name = StringOf(body, "level");
  const auto level = ParseEnum<LogLevel>(name, kLevels);
  if (!level) return Fail(400, "level: trace, debug, info, warn or error");
  api.log->Log(LogLevel::kAudit, "log.level_changed",
               {{"operator", request.who},
                {"peer", request.peer},
                {"from", NameOfLevel(api.settings->log_level())},
                {"to", name}});
  api.settings->set_log_level(*level);
  return ShowLogLevel(api, request);
}

// Returns the body, all of whose fields must be texts with one of these names.
absl::StatusOr<Json> LoginNamesIn(const Request& request, const std::vector<std::string>& known) {
  ASSIGN_OR_RETURN(Json body, BodyOf(request));
  for (const auto& [name, value] : body.items()) {
    if (!value.is_string() || std::ranges::count(known, name) == 0)
      return absl::InvalidArgumentError(name + ": allowed: texts in " + absl::StrJoin(known, ", "));
  }
  return body;
}

Reply TryLogin(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body,
                   LoginNamesIn(request, {"user_name", "client_id", "cert_common_name", "tenant"}));
  logins::LoginNames names{
      StringOf(body, "user_name"), StringOf(body, "client_id"), {}, StringOf(body, "tenant")};
  if (body.contains("cert_common_name"))
    names.cert_common_name = StringOf(body, "cert_common_name");
  const auto database = api.logins == nullptr ? nullptr : api.logins->FindDatabase(name);
  if (database == nullptr) return Fail(404, "there is no postgres authenticator '" + name + "'");
  ASSIGN_OR_RETURN(const nlohmann::json trial, database->Try(names, api.users->tenants()));
  return Ok(trial);
}

Reply RecheckLogins(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json body, LoginNamesIn(request, {"user_name"}));
  if (api.logins == nullptr) return Fail(404, "there are no authenticators");
  ASSIGN_OR_RETURN(const size_t own, api.logins->Recheck(name, StringOf(body, "user_name")));
  Parts parts = Gather(request, api.peers, api.node_name(), Ok({{"connections", own}}));
  AddRefusals(&parts);
  uint64_t connections = 0;
  for (const Part& part : parts.parts)
    connections += CountOf(*part.json, "connections");
  return Ok({{"connections", connections}, {"silent_nodes", parts.silent}});
}

}  // namespace

void AddSettingsRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/bans", Role::kRead, {}, &api, ListBans);
  router->Add("POST", "/api/v1/bans", Role::kOperate, {}, &api, AddBan);
  router->Add("DELETE", "/api/v1/bans", Role::kOperate, {"client_id", "user_name", "address"}, &api,
              RemoveBan);
  router->Add("GET", "/api/v1/config", Role::kRead, {"node"}, &api, ShowConfig);
  router->Add("POST", "/api/v1/authentication/{name}/try", Role::kOperate, {}, &api, TryLogin);
  router->Add("POST", "/api/v1/authentication/{name}/recheck", Role::kOperate, {}, &api,
              RecheckLogins);
  router->Add("POST", "/api/v1/config/reload", Role::kOperate, {}, &api, Reload);
  router->Add("GET", "/api/v1/log-level", Role::kRead, {}, &api, ShowLogLevel);
  router->Add("PUT", "/api/v1/log-level", Role::kOperate, {}, &api, SetLogLevel);
}

}  // namespace skein::admin

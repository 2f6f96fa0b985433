// The admin API's requests about connectors.
//
// Purpose: any node answers for the one that runs a connector. Thread: any of the API's.
#include <map>
#include <nlohmann/json.hpp>

#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/connectors/api_rules.h"
#include "broker/admin/gather.h"
#include "broker/base/base64.h"
#include "broker/base/status.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/template.h"

namespace skein::admin {
namespace {

using connectors::Order;

Json ConnectorJson(const connectors::Status& status, const std::string& node) {
  const bool here = status.state != connectors::State::kElsewhere;
  Json json;
  json["name"] = status.name;
  json["type"] = connectors::kTypeNames[static_cast<size_t>(status.type)];
  json["target"] = status.target;
  json["topics"] = status.topics;
  json["sql"] = OrNull(status.sql);
  json["select"] = OrNull(status.select);
  json["table"] = OrNull(status.table);
  json["node"] = here ? Json(node) : Json();
  json["state"] = here ? connectors::kStateNames[static_cast<size_t>(status.state)] : "offline";
  json["untried"] = status.untried;
  json["since"] = TimeOf(status.since);
  json["last_error"] = OrNull(status.error);
  json["last_error_at"] = TimeOf(status.error_at);
  json["last_notice"] = OrNull(status.notice);
  json["last_notice_at"] = TimeOf(status.notice_at);
  json["queued_messages"] = status.queued_messages;
  json["queued_bytes"] = status.queued_bytes;
  json["queue_qos0"] = status.queue_qos0;
  json["delay_seconds"] = status.delay_ms % 1'000 == 0 ? Json(status.delay_ms / 1'000)
                                                       : Json(status.delay_ms / 1'000.0);
  json["next_due_at"] = status.delay_ms > 0 ? TimeOf(status.next_due_at) : Json();
  json["oldest_seconds"] = status.oldest_ms / 1'000;
  json["dead_letters"] = status.dead_letters;
  for (size_t i = 0; i < status.tally.size(); ++i)
    json[std::string(connectors::kOutcomeNames[i])] = status.tally[i];
  json["rows"] = status.type == connectors::Type::kPostgres ? Json(status.tally.rows) : Json();
  json["warning"] = OrNull(std::string(connectors::WarningOf(status)));
  return json;
}

Json TrialJson(const connectors::Trial& trial) {
  // By connectors::Verdict.
  constexpr const char* kResults[] = {"sent", "dead", "dead", "retrying", "failing"};
  Json json;
  json["result"] = kResults[static_cast<size_t>(trial.result.verdict)];
  json["error"] = OrNull(trial.result.why);
  json["rows"] = trial.rows ? Json(*trial.rows) : Json();
  json["body"] = trial.body ? Json(*trial.body) : Json();
  json["warnings"] = trial.warnings;
  return json;
}

Json LetterJson(const connectors::DeadLetter& letter, TimeMs refused_at) {
  const mqtt::Message& message = *letter.delivery.message;
  Json json;
  json["id"] = connectors::IdOf(letter.delivery);
  json["direction"] = letter.delivery.inbound ? "in" : "out";
  json["topic"] = message.topic();
  json["client_id"] = OrNull(std::string(message.origin().client_id));
  json["reason"] = letter.reason;
  json["refused_at"] = TimeOf(refused_at);
  json["payload_bytes"] = message.payload().size();
  json["payload_base64"] = Base64(message.payload().substr(0, kShownPayload));
  return json;
}

Response NoConnector(const std::string& name) {
  return Fail(404, "there is no connector '" + name + "'");
}

Response ListConnectors(const ApiOptions& api, const Request& request) {
  Json json = {{"connectors", Json::array()}};
  for (const connectors::Status& status :
       api.connectors ? api.connectors->List() : std::vector<connectors::Status>())
    json["connectors"].push_back(ConnectorJson(status, api.node_name()));
  if (request.from_node) return Ok(json);
  Parts parts = Gather(request, api.peers, api.node_name(), Ok(json));
  std::map<Json, Json> by_name;
  for (Json& row : RowsOf(&parts, "connectors")) {
    if (Json& known = by_name[row["name"]]; known.is_null() || !row["node"].is_null())
      known = std::move(row);
  }
  json["connectors"].clear();
  for (auto& [name, row] : by_name)
    json["connectors"].push_back(std::move(row));
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

Response ShowConnector(const ApiOptions& api, const Request& request, const std::string& name) {
  Request all = request;
  all.path = "/api/v1/connectors";
  Json list = Json::parse(ListConnectors(api, all).body, nullptr, false);
  for (Json& row : list["connectors"]) {
    if (row["name"] == name) return Ok(row);
  }
  return NoConnector(name);
}

Reply ListDeadLetters(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const auto limit, LimitOf(request, 20));
  const auto queue = api.clients->Queue(connectors::DeadIdOf(name), limit, /*after=*/0);
  if (!queue.ok())
    return FirstOf(request, api.peers,
                   absl::IsNotFound(queue.status()) ? NoConnector(name) : Fail(queue.status()));
  Json json = {{"messages", Json::array()}, {"total", queue->total}};
  for (const session::StoredDelivery& each : queue->messages) {
    if (const auto letter =
            each.message ? connectors::DeadLetter::Open(*each.message) : std::nullopt)
      json["messages"].push_back(LetterJson(*letter, each.message->received_at()));
  }
  return Ok(json);
}

Reply TryConnector(const ApiOptions& api, const Request& request, const std::string& name) {
  if (api.connectors == nullptr) return NoConnector(name);
  ASSIGN_OR_RETURN(Json body, BodyOf(request));
  ASSIGN_OR_RETURN(const mqtt::MessagePtr message, ReadTrialMessage(std::move(body)));
  const absl::StatusOr<connectors::Trial> trial = api.connectors->Try(name, message);
  return trial.ok() ? Ok(TrialJson(*trial)) : Fail(trial.status());
}

Response OrderConnector(const ApiOptions& api, const Request& request, const std::string& name,
                        Order order) {
  if (api.connectors == nullptr) return NoConnector(name);
  const absl::StatusOr<uint64_t> letters = api.connectors->Carry(name, order);
  return FirstOf(request, api.peers,
                 letters.ok() ? Ok({{"dead_letters", *letters}}) : Fail(letters.status()));
}

}  // namespace

void AddConnectorRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/connectors", Role::kRead, {}, &api, ListConnectors);
  router->Add("GET", "/api/v1/connectors/{name}", Role::kRead, {}, &api, ShowConnector);
  router->Add("GET", "/api/v1/connectors/{name}/dead", Role::kRead, {"limit"}, &api,
              ListDeadLetters);
  router->Add("POST", "/api/v1/connectors/{name}/try", Role::kOperate, {}, &api, TryConnector);
  const auto add = [&](const char* method, const std::string& path, Role role, Order order) {
    router->Add({method,
                 "/api/v1/connectors/{name}/" + path,
                 role,
                 {},
                 [&api, order](const Request& request, const Values& values) {
                   return OrderConnector(api, request, values[0], order);
                 }});
  };
  add("POST", "pause", Role::kOperate, Order::kPause);
  add("POST", "resume", Role::kOperate, Order::kResume);
  add("POST", "skip", Role::kOperate, Order::kSkip);
  add("POST", "copy", Role::kOperate, Order::kCopy);
  add("POST", "dead/replay", Role::kOperate, Order::kReplay);
  add("DELETE", "dead", Role::kAdmin, Order::kDrop);
}

}  // namespace skein::admin

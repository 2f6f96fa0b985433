// The admin API's requests about connectors.
//
// Purpose: any node answers for the one that runs a connector. Thread: any of the API's.
#include "broker/admin/operations/connectors.h"

#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/admin/api.h"
#include "broker/admin/messages/publish_body.h"

namespace skein::admin {
namespace {

using connectors::Order;

ops::Any DelaySecondsOf(uint32_t delay_ms) {
  return delay_ms % 1'000 == 0 ? ops::ToAny(delay_ms / 1'000) : ops::ToAny(delay_ms / 1'000.0);
}

ops::Connector ConnectorOf(const connectors::Status& status, const std::string& node) {
  using connectors::Outcome;
  const bool here = status.state != connectors::State::kElsewhere;
  const bool has_rows = status.type == connectors::Type::kPostgres;
  static_assert(NamesOf(ops::ConnectorState()).size() == connectors::kStateNames.size());
  return {.name = status.name,
          .type = std::string(connectors::kTypeNames[static_cast<size_t>(status.type)]),
          .target = status.target,
          .topics = status.topics,
          .sql = ops::OrNull(status.sql),
          .select = ops::OrNull(status.select),
          .table = ops::OrNull(status.table),
          .node = here ? node : ops::Nullable<std::string>(),
          .state = static_cast<ops::ConnectorState>(status.state),
          .untried = status.untried,
          .since = ops::TimeOrNull(status.since),
          .last_error = ops::OrNull(status.error),
          .last_error_at = ops::TimeOrNull(status.error_at),
          .last_notice = ops::OrNull(status.notice),
          .last_notice_at = ops::TimeOrNull(status.notice_at),
          .queued_messages = status.queued_messages,
          .queued_bytes = status.queued_bytes,
          .queue_qos0 = status.queue_qos0,
          .delay_seconds = DelaySecondsOf(status.delay_ms),
          .next_due_at = ops::TimeOrNull(status.delay_ms > 0 ? status.next_due_at : kNever),
          .oldest_seconds = status.oldest_ms / 1'000,
          .dead_letters = status.dead_letters,
          .sent = status.tally.Of(Outcome::kSent),
          .received = status.tally.Of(Outcome::kReceived),
          .retried = status.tally.Of(Outcome::kRetried),
          .dead = status.tally.Of(Outcome::kDead),
          .dropped = status.tally.Of(Outcome::kDropped),
          .expired = status.tally.Of(Outcome::kExpired),
          .filtered = status.tally.Of(Outcome::kFiltered),
          .rows = has_rows ? status.tally.rows : ops::Nullable<uint64_t>(),
          .warning = ops::OrNull(connectors::WarningOf(status))};
}

Response UnknownConnector(const std::string& name) {
  return Fail(404, "there is no connector '" + name + "'");
}

ops::ListConnectors::Part ListOwnConnectors(const ApiOptions& api,
                                            const Call<ops::ListConnectors>& /*call*/) {
  ops::ListConnectors::Part part;
  if (api.connectors == nullptr) return part;
  for (const connectors::Status& status : api.connectors->List())
    part.connectors.push_back(ConnectorOf(status, api.node_name()));
  return part;
}

// Every node lists each connector. The row of the node that runs it counts.
ops::Connectors MergeConnectors(const ApiOptions& /*api*/,
                                const Call<ops::ListConnectors>& /*call*/,
                                PartsFor<ops::ListConnectors> parts) {
  std::map<std::string, ops::Connector> by_name;
  for (ops::Connector& row : parts.TakeRows(&ops::ListConnectors::Part::connectors)) {
    const std::string name = row.name;
    if (row.node || !by_name.contains(name)) by_name[name] = std::move(row);
  }
  ops::Connectors all;
  for (auto& [name, row] : by_name)
    all.connectors.push_back(std::move(row));
  all.silent_nodes = parts.silent;
  return all;
}

Result<ops::Connector> GetConnector(const ApiOptions& api, const Call<ops::GetConnector>& call) {
  Request request = ops::RequestOf<ops::ListConnectors>();
  request.who = call.request.who;
  const Call<ops::ListConnectors> list{request};
  const auto parts = GatherParts(api, list, ListOwnConnectors(api, list));
  for (ops::Connector& row : MergeConnectors(api, list, parts).connectors) {
    if (row.name == call.parameters.name) return std::move(row);
  }
  return UnknownConnector(call.parameters.name);
}

Result<ops::Trial> TryConnector(const ApiOptions& api, const Call<ops::TryConnector>& call) {
  // By connectors::Verdict.
  constexpr const char* kResults[] = {"sent", "dead", "dead", "retrying", "failing"};
  if (api.connectors == nullptr) return UnknownConnector(call.parameters.name);
  ASSIGN_OR_RETURN(const mqtt::MessagePtr message, ReadTrialMessage(call.body));
  ASSIGN_OR_RETURN(const auto tried, api.connectors->Try(call.parameters.name, message));
  ops::Trial trial{.result = kResults[static_cast<size_t>(tried.result.verdict)],
                   .error = ops::OrNull(tried.result.why),
                   .warnings = tried.warnings};
  if (tried.rows) trial.rows = *tried.rows;
  if (tried.body) trial.body = *tried.body;
  return trial;
}

template <class Op, Order kOrder>
Result<ops::ConnectorOrder> OrderConnector(const ApiOptions& api, const Call<Op>& call) {
  if (api.connectors == nullptr) return UnknownConnector(call.parameters.name);
  ASSIGN_OR_RETURN(const uint64_t letters, api.connectors->Carry(call.parameters.name, kOrder));
  return ops::ConnectorOrder{letters};
}

template <class Op, Order kOrder>
void AddConnectorOrder(const ApiOptions& api, Router* router) {
  router->Add<Op>(&api, OrderConnector<Op, kOrder>);
}

}  // namespace

void AddConnectorRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListConnectors>(&api, ListOwnConnectors, MergeConnectors);
  router->Add<ops::GetConnector>(&api, GetConnector);
  router->Add<ops::TryConnector>(&api, TryConnector);
  AddConnectorOrder<ops::PauseConnector, Order::kPause>(api, router);
  AddConnectorOrder<ops::ResumeConnector, Order::kResume>(api, router);
  AddConnectorOrder<ops::SkipMessage, Order::kSkip>(api, router);
  AddConnectorOrder<ops::CopyRetained, Order::kCopy>(api, router);
}

}  // namespace skein::admin

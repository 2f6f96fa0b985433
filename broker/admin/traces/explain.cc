#include "broker/admin/traces/explain.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "broker/admin/clients/evidence.h"
#include "broker/admin/connectors/sql_trials.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/operations/traces.h"
#include "broker/admin/settings/settings.h"
#include "broker/admin/traces/traces.h"
#include "broker/connectors/rule.h"
#include "broker/mqtt/due.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

// Returns what is wrong with the query; empty: nothing.
std::string CheckExplainQuery(const inspect::ExplainQuery& query) {
  const std::string& topic = query.topic;
  if (topic.empty()) return "topic: is needed";
  if (topic.size() > UINT16_MAX) return "topic: is too long";
  if (query.subscribes && query.publisher.empty() && query.user_name.empty())
    return "topic: a subscription, such as one with '+' or '#', needs client_id or username";
  if (query.subscribes &&
      routing::ValidateTopicFilter(topic, UINT32_MAX) != routing::FilterError::kOk)
    return "topic: is no valid topic filter";
  if (!mqtt::IsUtf8(topic)) return "topic: is no UTF-8 text as MQTT allows it";
  if (query.publisher.size() > UINT16_MAX) return "client_id: is too long";
  return query.user_name.size() > UINT16_MAX ? "username: is too long" : "";
}

inspect::ExplainQuery ExplainQueryOf(const ops::ExplainTopic::Parameters& asked) {
  const bool subscribes = asked.subscribe || routing::HasWildcard(asked.topic);
  const std::string_view final_topic = subscribes ? "" : mqtt::FinalTopicOf(asked.topic);
  return {.topic = final_topic.empty() ? asked.topic : std::string(final_topic),
          .publisher = asked.client_id,
          .user_name = asked.username,
          .qos = static_cast<Qos>(asked.qos),
          .retain = asked.retain,
          .payload_bytes =
              asked.payload ? static_cast<uint32_t>(asked.payload->size()) : asked.payload_bytes,
          .limit = asked.limit,
          .subscribes = subscribes,
          .payload = asked.payload};
}

ops::Receiver ReceiverOf(const inspect::ExplainRow& row, const ops::Cluster& cluster) {
  ops::Nullable<ops::ReceivingConnector> connector;
  if (!row.connector_state.empty()) connector = {{row.connector_state, row.dead_letters}};
  return {.client_id = ops::OrNull(row.client_id),
          .node = NameOfNode(row.node, cluster),
          .edge = NameOfNode(row.edge, cluster),
          .owner = NameOfNode(row.owner, cluster),
          .filter = row.filter,
          .qos = static_cast<uint8_t>(row.qos),
          .share = ops::OrNull(row.share),
          .strategy = ops::OrNull(row.strategy),
          .connected = row.connected,
          .durable = row.durable,
          .would = std::string(inspect::kWouldNames[static_cast<size_t>(row.would)]),
          .why = row.why,
          .receipt = row.receipt ? *row.receipt : ops::Nullable<bool>(),
          .rule = ops::OrNull(row.rule),
          .connector = connector};
}

ops::Publisher PermissionOf(const inspect::ExplainPublisher& client, const std::string& node) {
  return {.client_id = client.client_id,
          .username = ops::OrNull(client.user_name),
          .node = ops::OrNull(client.known ? node : ""),
          .known = client.known,
          .connected = client.connected,
          .allowed = client.undecided ? ops::Nullable<bool>() : client.allowed,
          .rule = ops::OrNull(client.rule),
          .why = ops::OrNull(client.why)};
}

// payload: the SQL is run on the message.
void AddTopicChecks(const rules::Checks& all, const mqtt::Message& message, bool payload,
                    const rules::Format* format, ops::NodeExplanation* answer) {
  std::vector<ops::ExplainedCheck> checks;
  for (const rules::Check& check : all) {
    checks.push_back({check.name, check.require, std::string(check.action())});
    if (!payload) continue;
    checks.back().trial = TryCondition(check.require, message, format);
    if (check.refuses && checks.back().trial->result != "passed") answer->refused_by = check.name;
  }
  answer->checks = ops::UnlessEmpty(std::move(checks));
}

void AddTopicRules(const std::vector<connectors::Status>& all, const mqtt::MessagePtr& message,
                   bool payload, const rules::Format* format, ops::NodeExplanation* answer) {
  std::vector<ops::ExplainedRule> rules;
  for (const connectors::Status& status : all) {
    connectors::Spec spec{.name = status.name, .type = status.type};
    spec.from.assign(status.topics.begin(), status.topics.end());
    spec.select = status.select;
    spec.publish_to = status.publish_to;
    if (spec.select.empty() || !connectors::Subscribes(spec, answer->topic)) continue;
    rules.push_back({spec.name, spec.select, spec.publish_to});
    if (payload && !answer->refused_by) rules.back().trial = TrySelect(spec, message, format);
  }
  answer->rules = ops::UnlessEmpty(std::move(rules));
}

void AddChecksAndRules(const ApiOptions& api, const inspect::ExplainQuery& query,
                       const inspect::Explanation& told, ops::NodeExplanation* answer) {
  const std::string payload = query.payload.value_or("");
  mqtt::Message::Init init{query.topic, {}, payload, query.qos, query.retain};
  init.received_at = api.traces->Now();
  const mqtt::MessagePtr message =
      mqtt::Message::Make(init, mqtt::Origin{told.publisher.client_id, told.publisher.user_name});
  const rules::Formats formats = FormatsOfNode(api);
  const rules::Format* const format =
      query.payload ? formats.Of(init) : formats.OfTopic(query.topic);
  if (format != nullptr) answer->format = format->spec().name;
  if (format != nullptr && query.payload) answer->decoded = DecodedPayloadOf(*format, init);
  AddTopicChecks(told.checks, *message, query.payload.has_value(), format, answer);
  if (api.connectors != nullptr)
    AddTopicRules(api.connectors->List(), message, query.payload.has_value(), format, answer);
}

Result<ops::ExplainTopic::Part> ExplainHere(const ApiOptions& api,
                                            const inspect::ExplainQuery& query) {
  if (const std::string wrong = CheckExplainQuery(query); !wrong.empty()) return Fail(400, wrong);
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(const inspect::Explanation told, api.traces->Explain(query));
  ops::ExplainTopic::Part part{{.topic = query.topic,
                                .stamps = ops::UnlessEmpty(told.stamps),
                                .retained = told.retained,
                                .truncated = told.truncated}};
  if (!query.publisher.empty() || !query.user_name.empty()) {
    if (!query.subscribes) part.publisher = PermissionOf(told.publisher, api.node_name());
    part.subscriber = PermissionOf(told.subscriber, api.node_name());
    part.subscriber->subscribed = told.subscriber.subscribed;
  }
  if (query.as_publisher && !query.subscribes) AddChecksAndRules(api, query, told, &part);
  for (const inspect::ExplainRow& row : told.rows)
    part.receivers.push_back(ReceiverOf(row, cluster));
  if (!query.publisher.empty())
    RETURN_IF_ERROR(AddEvidence(*api.clients, {query.publisher}, &part));
  return part;
}

Result<ops::ExplainTopic::Part> ExplainOwnReceivers(const ApiOptions& api,
                                                    const Call<ops::ExplainTopic>& call) {
  return ExplainHere(api, ExplainQueryOf(call.parameters));
}

// The node that knows most about the client counts, see inspect::ExplainPublisher::rank().
void KeepBetterInformed(const ops::Nullable<ops::Publisher>& other,
                        ops::Nullable<ops::Publisher>* best) {
  const auto rank = [](const ops::Publisher& client) {
    return std::tuple(client.known, client.username.has_value(), client.allowed.has_value());
  };
  if (other && (!*best || rank(*other) > rank(**best))) *best = other;
}

// A message that is refused reaches nobody.
void DropIfRefused(const ops::Explanation& answer, ops::Receiver* row) {
  const bool denied = answer.publisher && !answer.publisher->allowed.value_or(true);
  if (!denied && !answer.refused_by) return;
  row->would = inspect::kWouldNames[static_cast<size_t>(inspect::Would::kDrop)];
  if (row->receipt) row->receipt = false;
  row->why =
      denied ? "the publisher may not publish it" : "it fails the check " + *answer.refused_by;
  if (denied) row->rule = answer.publisher->rule;
}

std::optional<std::string> FindBanOfAddress(const ApiOptions& api, const std::string& address) {
  if (address.empty() || api.settings == nullptr) return std::nullopt;
  std::string_view host = std::string_view(address).substr(0, address.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  const std::optional<IpBytes> ip = ParseIp(host);
  for (const auth::Ban& ban : api.settings->Bans().value_or(std::vector<auth::Ban>())) {
    if (ban.kind != auth::BanKind::kAddress) continue;
    if (const auto range = AddressRange::Parse(ban.who); ip && range && range->Contains(*ip))
      return ban.who;
  }
  return std::nullopt;
}

ops::Explanation MergeExplanations(const ApiOptions& api, const inspect::ExplainQuery& query,
                                   PartsFor<ops::ExplainTopic> parts) {
  parts.CountRefusalsAsSilent();
  const ops::NodeExplanation& own = *parts.answers.front().value;
  ops::Explanation answer{own, {parts.silent}};
  const bool judged_here = !query.user_name.empty() && !query.subscribes;
  for (const auto& each : parts.answers) {
    answer.truncated |= each.value && each.value->truncated;
    if (!each.value || judged_here) continue;
    KeepBetterInformed(each.value->publisher, &answer.publisher);
    KeepBetterInformed(each.value->subscriber, &answer.subscriber);
  }
  const ops::ClientProblems client =
      DiagnosisOf(query.publisher, EvidenceIn(parts)[query.publisher]);
  answer.problems = client.problems;
  answer.banned_address = FindBanOfAddress(api, client.address.value_or(""));
  answer.receivers = parts.TakeRows(&ops::NodeExplanation::receivers);
  std::ranges::sort(answer.receivers, {}, [](const ops::Receiver& row) {
    return std::pair(ops::Encode(row.client_id), row.filter);  // as JSON, null comes last
  });
  answer.truncated |= answer.receivers.size() > query.limit;
  answer.receivers.resize(std::min(answer.receivers.size(), query.limit));
  for (ops::Receiver& row : answer.receivers)
    DropIfRefused(answer, &row);
  return answer;
}

Result<ops::Explanation> ExplainTopic(const ApiOptions& api, const Call<ops::ExplainTopic>& call) {
  ops::ExplainTopic::Parameters asked = call.parameters;
  if (const std::optional<std::string> bytes = std::exchange(asked.payload_base64, std::nullopt)) {
    if (asked.payload || !absl::Base64Unescape(*bytes, &asked.payload.emplace()))
      return Fail(400, "payload_base64: base64, and not together with payload");
  }
  inspect::ExplainQuery query = ExplainQueryOf(asked);
  query.as_publisher = true;
  const Result<ops::ExplainTopic::Part> mine = ExplainHere(api, query);
  if (!mine.has_value()) return mine.ToResponse();
  // Any node can judge a user or a payload, so this one does it alone.
  ops::ExplainTopic::Parameters of_others = asked;
  if (!query.subscribes) of_others.username.clear();
  of_others.payload.reset();
  of_others.payload_bytes = query.payload_bytes;
  Request told = call.request;
  told.query = ops::RequestOf<ops::ExplainTopic>(of_others).query;
  return MergeExplanations(api, query, GatherParts<ops::ExplainTopic>(api, {told}, mine));
}

}  // namespace

void AddExplainRoute(const ApiOptions& api, Router* router) {
  router->Add<ops::ExplainTopic>(&api, ExplainOwnReceivers, ExplainTopic);
}

}  // namespace skein::admin

// The admin API's requests about the way of messages: explain and traces.
//
// Purpose: reads the requests, asks this node and the others, and puts their answers together.
// docs/troubleshooting.md says what the answers mean. Thread: any of the API's. Limits:
// inspect::ExplainQuery and trace::Book; kMostTopic bytes of a topic or client id. Errors:
// as the API's; nodes that do not answer are named.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/clients/problem_json.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/connectors/api_rules.h"
#include "broker/admin/gather.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/status.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

constexpr size_t kMostTopic = 65'535;
constexpr uint32_t kUsualSeconds = 60;
constexpr size_t kMostEvents = 1'000;           // of a node, in one answer
using After = std::map<std::string, uint64_t>;  // by node

// What is wrong with the topic or filter; empty: nothing.
std::string CheckTopic(const inspect::ExplainQuery& query) {
  const std::string& topic = query.topic;
  if (topic.empty()) return "topic: is needed";
  if (topic.size() > kMostTopic) return "topic: is too long";
  if (query.subscribes && query.publisher.empty() && query.user_name.empty())
    return "topic: a subscription, such as one with '+' or '#', needs client_id or username";
  if (query.subscribes &&
      routing::ValidateTopicFilter(topic, UINT32_MAX) != routing::FilterError::kOk)
    return "topic: is no valid topic filter";
  if (!mqtt::IsUtf8(topic)) return "topic: is no UTF-8 text as MQTT allows it";
  return {};
}

absl::StatusOr<uint32_t> NumberParameter(const Request& request, const char* name, uint32_t usual,
                                         uint32_t most) {
  const auto text = ParameterOf(request, name);
  if (!text) return usual;
  uint32_t number = 0;
  if (!absl::SimpleAtoi(*text, &number) || number > most)
    return absl::InvalidArgumentError(absl::StrCat(name, ": a number from 0 to ", most));
  return number;
}

absl::StatusOr<inspect::ExplainQuery> ExplainQueryOf(const Request& request) {
  inspect::ExplainQuery query;
  query.topic = ParameterOf(request, "topic").value_or("");
  query.publisher = ParameterOf(request, "client_id").value_or("");
  query.user_name = ParameterOf(request, "username").value_or("");
  query.as_publisher = !request.from_node;
  ASSIGN_OR_RETURN(const auto subscribe, FlagOf(request, "subscribe"));
  query.subscribes = subscribe.value_or(false) || routing::HasWildcard(query.topic);
  if (std::string wrong = CheckTopic(query); !wrong.empty())
    return absl::InvalidArgumentError(wrong);
  if (query.publisher.size() > kMostTopic)
    return absl::InvalidArgumentError("client_id: is too long");
  if (query.user_name.size() > kMostTopic)
    return absl::InvalidArgumentError("username: is too long");
  ASSIGN_OR_RETURN(const auto qos, NumberParameter(request, "qos", 1, 2));
  query.qos = static_cast<Qos>(qos);
  ASSIGN_OR_RETURN(query.payload_bytes, NumberParameter(request, "payload_bytes", 0, 16u << 20));
  query.payload = ParameterOf(request, "payload");
  if (query.payload) query.payload_bytes = static_cast<uint32_t>(query.payload->size());
  ASSIGN_OR_RETURN(const auto retain, FlagOf(request, "retain"));
  query.retain = retain.value_or(false);
  ASSIGN_OR_RETURN(query.limit, LimitOf(request));
  return query;
}

Json RowOf(const inspect::ExplainRow& row, const ClusterStatus& cluster) {
  Json json;
  json["client_id"] = OrNull(row.client_id);
  json["node"] = NodeJson(row.node, cluster);
  json["edge"] = NodeJson(row.edge, cluster);
  json["owner"] = NodeJson(row.owner, cluster);
  json["filter"] = row.filter;
  json["qos"] = static_cast<int>(row.qos);
  json["share"] = OrNull(row.share);
  json["strategy"] = OrNull(row.strategy);
  json["connected"] = row.connected;
  json["durable"] = row.durable;
  json["would"] = inspect::kWouldNames[static_cast<size_t>(row.would)];
  json["why"] = row.why;
  json["receipt"] = row.receipt ? Json(*row.receipt) : Json();
  json["rule"] = OrNull(row.rule);
  json["connector"] = row.connector_state.empty() ? Json()
                                                  : Json{{"state", row.connector_state},
                                                         {"dead_letters", row.dead_letters}};
  return json;
}

Json VerdictJson(const inspect::ExplainPublisher& client, const ClusterStatus& cluster) {
  return {{"client_id", client.client_id},
          {"username", OrNull(client.user_name)},
          {"node", client.known ? Json(cluster.node) : Json()},
          {"known", client.known},
          {"connected", client.connected},
          {"allowed", client.undecided ? Json() : Json(client.allowed)},
          {"rule", OrNull(client.rule)},
          {"why", OrNull(client.why)}};
}

// role: "publisher" or "subscriber".
// Of the node that knows most about the client, see inspect::ExplainPublisher::rank().
Json BestVerdict(Parts* parts, const char* role) {
  const auto rank = [](Json& publisher) {
    return std::tuple(publisher["known"] == true, publisher["username"].is_string(),
                      publisher["allowed"].is_boolean());
  };
  Json best;
  for (Part& part : parts->parts) {
    Json& publisher = (*part.json)[role];
    if (publisher.is_object() && (best.is_null() || rank(publisher) > rank(best)))
      best = std::move(publisher);
  }
  return best;
}

bool Less(const Json& a, const Json& b) {
  const auto key = [](const Json& row) {
    return std::pair(row.value("client_id", Json()).dump(), row.value("filter", std::string()));
  };
  return key(a) < key(b);
}

Json EventOf(const trace::Event& event, const ClusterStatus& cluster) {
  Json json;
  json["id"] = event.id;
  json["time"] = TimeOf(event.time);
  json["node"] = cluster.node;
  json["step"] = trace::NameOf(event.step);
  json["client_id"] = OrNull(event.client_id);
  json["topic"] = OrNull(event.topic);
  json["message"] =
      event.message == 0 ? Json() : Json(absl::StrCat(absl::Hex(event.message, absl::kZeroPad16)));
  json["qos"] = static_cast<int>(event.qos);
  json["dup"] = event.dup;
  json["retain"] = event.retain;
  json["packet_id"] = event.packet_id == 0 ? Json() : Json(event.packet_id);
  json["why"] = OrNull(event.why);
  json["rule"] = OrNull(event.rule);
  json["nodes"] = Json::array();
  for (const uint32_t node : event.nodes)
    json["nodes"].push_back(NodeJson(node, cluster));
  return json;
}

// A trace as it is told to the other nodes, whose clocks may differ.
Json ToPeers(const trace::Spec& spec, TimeMs now) {
  Json json;
  json["id"] = spec.id;
  if (!spec.client_id.empty()) json["client_id"] = spec.client_id;
  if (!spec.filter.empty()) json["topic"] = spec.filter;
  json["milliseconds"] = std::max<TimeMs>(spec.ends_at - now, 0);
  return json;
}

Response FailOf(const absl::Status& status) {
  if (!absl::IsResourceExhausted(status)) return Fail(status);
  return Fail(429, std::string(status.message()));
}

Response ExplainHere(const ApiOptions& api, const inspect::ExplainQuery& query,
                     const ClusterStatus& cluster) {
  const absl::StatusOr<inspect::Explanation> told = api.traces->Explain(query);
  if (!told.ok()) return FailOf(told.status());
  Json json;
  json["topic"] = query.topic;
  json["publisher"] = nullptr;
  json["subscriber"] = nullptr;
  if (!query.publisher.empty() || !query.user_name.empty()) {
    if (!query.subscribes) json["publisher"] = VerdictJson(told->publisher, cluster);
    json["subscriber"] = VerdictJson(told->subscriber, cluster);
    json["subscriber"]["subscribed"] = told->subscriber.subscribed;
  }
  if (!told->stamps.empty()) json["stamps"] = told->stamps;
  if (query.as_publisher && !query.subscribes) ExplainRules(api, query, *told, &json);
  json["retained"] = told->retained;
  json["receivers"] = Json::array();
  for (const inspect::ExplainRow& row : told->rows)
    json["receivers"].push_back(RowOf(row, cluster));
  json["truncated"] = told->truncated;
  return query.publisher.empty() ? Ok(json) : WithEvidence(json, {query.publisher}, *api.clients);
}

Reply Explain(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const inspect::ExplainQuery query, ExplainQueryOf(request));
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  const Response mine = ExplainHere(api, query, cluster);
  if (request.from_node || mine.status != 200) return mine;
  // Any node can judge a user, and older releases do not know the parameter.
  Request told = request;
  if (!query.subscribes) told.query.erase("username");
  if (told.query.erase("payload") > 0)
    told.query.emplace("payload_bytes", std::to_string(query.payload_bytes));
  Parts parts = Gather(told, api.peers, cluster.node, mine);
  AddRefusals(&parts);
  Json json;
  json["topic"] = query.topic;
  const bool judged_here = !query.user_name.empty() && !query.subscribes;
  for (const char* const role : {"publisher", "subscriber"})
    json[role] = judged_here ? (*parts.parts[0].json)[role] : BestVerdict(&parts, role);
  // The node that knows the client may be of an older release, which judges no subscriber.
  if (json["publisher"].is_object() && json["publisher"]["known"] != json["subscriber"]["known"])
    json["subscriber"] = nullptr;
  json["problems"] = TakeDiagnosis(&parts, query.publisher)["problems"];
  for (const char* const field : {"stamps", "checks", "refused_by", "rules"}) {
    if (const Json& own = *parts.parts[0].json; own.contains(field)) json[field] = own[field];
  }
  json["retained"] = (*parts.parts[0].json)["retained"];
  bool truncated = false;
  for (const Part& part : parts.parts)
    truncated |= part.json->value("truncated", false);
  std::vector<Json> rows = RowsOf(&parts, "receivers");
  std::sort(rows.begin(), rows.end(), Less);
  truncated |= rows.size() > query.limit;
  rows.resize(std::min(rows.size(), query.limit));
  if (json["publisher"].is_object() && json["publisher"]["allowed"] == false) {
    for (Json& row : rows) {
      row["would"] = "drop";
      if (row["receipt"] == true) row["receipt"] = false;
      row["why"] = "the publisher may not publish it";
      row["rule"] = json["publisher"]["rule"];
    }
  } else if (json.contains("refused_by")) {
    for (Json& row : rows) {
      row["would"] = "drop";
      if (row["receipt"] == true) row["receipt"] = false;
      row["why"] = "it fails the check " + json.value("refused_by", "");
    }
  }
  json["receivers"] = std::move(rows);
  json["truncated"] = truncated;
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

absl::StatusOr<trace::Spec> SpecOf(const ApiOptions& api, const Json& body, bool from_node) {
  trace::Spec spec;
  const auto text = [&](const char* name, std::string* to) {
    if (!body.contains(name)) return true;
    if (!body[name].is_string()) return false;
    *to = body[name].get<std::string>();
    return to->size() <= kMostTopic;
  };
  if (!text("client_id", &spec.client_id)) return absl::InvalidArgumentError("client_id: a text");
  if (!text("topic", &spec.filter)) return absl::InvalidArgumentError("topic: a text");
  if (std::string wrong = trace::Book::Check(spec); !wrong.empty())
    return absl::InvalidArgumentError(wrong);
  constexpr uint64_t kMost = trace::Book::kMostSeconds;
  if (from_node) {
    if (!text("id", &spec.id) || spec.id.empty() || !body.contains("milliseconds") ||
        !body["milliseconds"].is_number_unsigned())
      return absl::InvalidArgumentError("not what a node says about a trace");
    const uint64_t left = std::min(body["milliseconds"].get<uint64_t>(), kMost * 1'000);
    spec.ends_at = api.traces->Now() + static_cast<TimeMs>(left);
    return spec;
  }
  uint64_t seconds = kUsualSeconds;
  if (body.contains("seconds")) {
    const bool number = body["seconds"].is_number_unsigned();
    seconds = number ? body["seconds"].get<uint64_t>() : 0;
    if (seconds == 0 || seconds > kMost)
      return absl::InvalidArgumentError(absl::StrCat("seconds: a number from 1 to ", kMost));
  }
  for (const auto& [name, value] : body.items()) {
    if (name != "client_id" && name != "topic" && name != "seconds")
      return absl::InvalidArgumentError("'" + name + "' is not known here");
  }
  spec.id = api.traces->NewTraceId();
  spec.ends_at = api.traces->Now() + static_cast<TimeMs>(seconds) * 1'000;
  return spec;
}

Reply StartTrace(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  ASSIGN_OR_RETURN(const trace::Spec spec, SpecOf(api, body, request.from_node));
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  if (const absl::Status started = api.traces->StartTrace(spec); !started.ok())
    return FailOf(started);
  Json json;
  json["id"] = spec.id;
  json["seconds"] = (spec.ends_at - api.traces->Now() + 500) / 1'000;
  Request told = request;
  told.body = ToPeers(spec, api.traces->Now()).dump();
  Parts parts = Gather(told, api.peers, cluster.node, Ok(json));
  AddRefusals(&parts);
  json["silent_nodes"] = parts.silent;
  return Ok(json, 201);
}

// Has the trace that another node speaks of, which this one may have missed.
absl::Status EnsureTrace(const ApiOptions& api, const Json& body) {
  ASSIGN_OR_RETURN(const trace::Spec spec, SpecOf(api, body, true));
  if (spec.ends_at <= api.traces->Now()) return absl::OkStatus();
  return api.traces->StartTrace(spec);
}

Response ReadHere(const ApiOptions& api, const std::string& id, uint64_t after,
                  const ClusterStatus& cluster) {
  const auto reading = api.traces->ReadTrace(id, after, kMostEvents);
  if (!reading) return Fail(404, "there is no such trace");
  Json json;
  json["spec"] = ToPeers(reading->spec, api.traces->Now());
  json["events"] = Json::array();
  for (const trace::Event& event : reading->events)
    json["events"].push_back(EventOf(event, cluster));
  json["last"] = reading->last;
  json["lost"] = reading->lost;
  json["done"] = reading->done;
  return Ok(json);
}

Reply ReadTrace(const ApiOptions& api, const Request& request, const std::string& id) {
  ASSIGN_OR_RETURN(After after, AfterOf(request));
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  if (request.from_node && !request.body.empty()) {
    ASSIGN_OR_RETURN(const Json body, BodyOf(request));
    if (const absl::Status has = EnsureTrace(api, body); !has.ok()) return FailOf(has);
  }
  const Response mine = ReadHere(api, id, after[cluster.node], cluster);
  if (request.from_node) return mine;
  // A node that was started since is told of the trace by this.
  Request told = request;
  told.body.clear();
  if (mine.status == 200) told.body = Json::parse(mine.body)["spec"].dump();
  Parts parts = Gather(told, api.peers, cluster.node, mine);
  AddRefusals(&parts);
  Json json;
  json["id"] = id;
  bool found = false;
  bool done = true;
  uint64_t lost = 0;
  for (const Part& part : parts.parts) {
    if (part.status != 200) continue;
    const Json& spec = (*part.json)["spec"];
    if (!found) {
      json["client_id"] = spec.value("client_id", Json());
      json["topic"] = spec.value("topic", Json());
      json["seconds_left"] = (spec.value("milliseconds", uint64_t{0}) + 999) / 1'000;
    }
    found = true;
    after[part.node] = part.json->value("last", uint64_t{0});
    lost += part.json->value("lost", uint64_t{0});
    done &= part.json->value("done", true);
  }
  if (!found) {
    return parts.silent.empty() ? Fail(404, "there is no such trace")
                                : Fail(503, "no node that answers has such a trace");
  }
  std::vector<Json> events = RowsOf(&parts, "events");
  // Those of one node are in order already.
  std::stable_sort(events.begin(), events.end(), [](const Json& a, const Json& b) {
    return a.value("time", std::string()) < b.value("time", std::string());
  });
  json["events"] = std::move(events);
  json["last"] = AfterText(after);
  json["lost"] = lost;
  json["done"] = done;
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

Reply EndTrace(const ApiOptions& api, const Request& request, const std::string& id) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  const Response gone = Ok({{"deleted", true}});
  const Response mine = api.traces->EndTrace(id) ? gone : Fail(404, "there is no such trace");
  if (request.from_node) return mine;
  Parts parts = Gather(request, api.peers, cluster.node, mine);
  const bool found = std::any_of(parts.parts.begin(), parts.parts.end(),
                                 [](const Part& part) { return part.status == 200; });
  if (!found && parts.silent.empty()) return mine;
  return Ok({{"deleted", found}, {"silent_nodes", parts.silent}});
}

// Those that this node follows: all of the cluster's, but for what it missed.
Response ListTraces(const ApiOptions& api, const Request& /*request*/) {
  const TimeMs now = api.traces->Now();
  Json json;
  json["traces"] = Json::array();
  for (const trace::Spec& spec : api.traces->All()) {
    json["traces"].push_back(
        {{"id", spec.id},
         {"client_id", OrNull(spec.client_id)},
         {"topic", OrNull(spec.filter)},
         {"seconds_left", std::max<TimeMs>(spec.ends_at - now + 999, 0) / 1'000}});
  }
  return Ok(json);
}

}  // namespace

void AddTraceRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/explain", Role::kRead,
              {"topic", "client_id", "username", "qos", "retain", "payload_bytes", "limit",
               "subscribe", "payload"},
              &api, Explain);
  router->Add("POST", "/api/v1/traces", Role::kOperate, {}, &api, StartTrace);
  router->Add("GET", "/api/v1/traces", Role::kOperate, {}, &api, ListTraces);
  router->Add("GET", "/api/v1/traces/{id}", Role::kOperate, {"after"}, &api, ReadTrace);
  router->Add("DELETE", "/api/v1/traces/{id}", Role::kOperate, {}, &api, EndTrace);
}

}  // namespace skein::admin

#include "broker/admin/gather.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_join.h"
#include "broker/admin/api.h"

namespace skein::admin {
namespace {

constexpr const char* kNotAllNodes = "not all nodes have done it";

void Take(const std::string& node, const Response& response, Parts* parts) {
  Json json = Json::parse(response.body, nullptr, false);
  const bool answer = response.status < 500 && response.status != 401 && response.status != 403;
  if (!answer || !json.is_object()) {
    parts->silent.push_back(node);
  } else {
    parts->parts.push_back({node, response.status, std::make_shared<Json>(std::move(json))});
  }
}

}  // namespace

Parts Gather(const Request& request, Peers* peers, const std::string& self, const Response& mine) {
  Parts parts;
  Take(self, mine, &parts);
  if (request.from_node || peers == nullptr) return parts;
  PeerAnswers others = peers->Ask(request);
  parts.silent.insert(parts.silent.end(), others.silent.begin(), others.silent.end());
  for (const PeerAnswer& each : others.answers)
    Take(each.node, each.response, &parts);
  return parts;
}

Response AnswerOfNodes(const Parts& parts, const std::map<std::string, std::string>& more) {
  Json json = {{"nodes", Json::array()}, {"silent_nodes", parts.silent}};
  for (const Part& part : parts.parts) {
    Json each = {{"node", part.node}, {"error", nullptr}};
    each.update(*part.json);
    json["nodes"].push_back(std::move(each));
    if (part.status != 200) json["error"] = kNotAllNodes;
  }
  for (const auto& [field, text] : more)
    json[field] = text;
  return Ok(json, json.contains("error") ? 409 : 200);
}

Response OnAll(const ApiOptions& api, const Request& request, const Response& mine) {
  if (request.from_node || (mine.status != 200 && mine.status != 409 && mine.status != 503))
    return mine;
  Request patient = request;
  patient.patience_ms = kLongPatienceMs;
  const Parts parts = Gather(patient, api.peers, api.node_name(), mine);
  return mine.status == 200 ? AnswerOfNodes(parts)
                            : AnswerOfNodes(parts, {{"error", kNotAllNodes}});
}

void AddRefusals(Parts* parts) {
  for (const Part& part : parts->parts) {
    if (part.status >= 400 && part.status != 404) parts->silent.push_back(part.node);
  }
}

void AddFailures(Parts* parts) {
  for (const Part& part : parts->parts) {
    if (part.status != 200) parts->silent.push_back(part.node);
  }
}

std::vector<Json> RowsOf(Parts* parts, const char* list) {
  std::vector<Json> rows;
  for (Part& part : parts->parts) {
    if (!part.json->contains(list) || !(*part.json)[list].is_array()) continue;
    for (Json& row : (*part.json)[list]) {
      if (row.is_object()) rows.push_back(std::move(row));
    }
  }
  return rows;
}

std::string StringOf(const Json& row, const char* name) {
  return row.contains(name) && row[name].is_string() ? row[name].get<std::string>() : "";
}

uint64_t CountOf(const Json& row, const char* name) {
  return row.contains(name) && row[name].is_number_unsigned() ? row[name].get<uint64_t>() : 0;
}

Response FirstOf(const Request& request, Peers* peers, const Response& mine) {
  if (mine.status != 404 || request.from_node || peers == nullptr) return mine;
  const PeerAnswers others = peers->Ask(request);
  std::vector<std::string> silent = others.silent;
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status >= 500) silent.push_back(each.node);
    if (each.response.status != 404 && each.response.status < 500) return each.response;
  }
  return silent.empty() ? mine : NotAmongAnswers(silent);
}

Response NotAmongAnswers(const std::vector<std::string>& silent) {
  return Fail(503,
              "no node that answers has it; without an answer: " + absl::StrJoin(silent, ", "));
}

}  // namespace skein::admin

// The list of clients that have a problem.
//
// Purpose: GET /api/v1/problems. It asks all nodes for their suspects, and then for their evidence
// on these. If some suspects are aliases, a question in between finds their clients. Thread: any of
// the API's. Limits: inspect::kMaxSuspects clients are examined.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/clients/problem_json.h"
#include "broker/admin/gather.h"
#include "broker/base/status.h"
#include "broker/base/take_turns.h"

namespace skein::admin {
namespace {

struct FaultyClient {
  std::string client_id;
  inspect::LastLogin login;
  std::vector<inspect::Problem> problems;  // not empty
};

inspect::ClientIds SuspectsIn(const Json& object) {
  inspect::ClientIds client_ids;
  for (const Json& client_id : object.value("suspects", Json())) {
    if (client_id.is_string()) client_ids.push_back(client_id.get<std::string>());
  }
  return client_ids;
}

// In the order of the suspects.
std::vector<FaultyClient> FaultyAmong(const inspect::ClientIds& suspects,
                                      inspect::EvidenceByClient evidence,
                                      const inspect::SuspectQuery& query) {
  const auto wanted = [&](const inspect::Problem& problem) {
    return !query.kind || problem.kind == query.kind;
  };
  std::vector<FaultyClient> faulty;
  for (const std::string& client_id : suspects) {
    std::vector<inspect::Problem> problems = inspect::Diagnose(evidence[client_id]);
    if (absl::c_any_of(problems, wanted))
      faulty.push_back({client_id, evidence[client_id].login, std::move(problems)});
  }
  return faulty;
}

// The first `limit` clients, sorted so that a row keeps its place from one answer to the next.
Json FaultyJson(std::vector<FaultyClient> faulty, size_t limit) {
  const auto kind_of = [](const FaultyClient& client) {
    return static_cast<size_t>(client.problems.front().kind);
  };
  TakeTurns(&faulty, kind_of);
  faulty.resize(std::min(faulty.size(), limit));
  absl::c_sort(faulty, [](const FaultyClient& a, const FaultyClient& b) {
    return std::tie(a.problems.front().kind, a.client_id) <
           std::tie(b.problems.front().kind, b.client_id);
  });
  TakeTurns(&faulty, kind_of);
  Json rows = Json::array();
  for (const FaultyClient& client : faulty) {
    Json& row = rows.emplace_back();
    row["client_id"] = client.client_id;
    row.update(DiagnosisJson(client.login, client.problems));
  }
  return rows;
}

// A node of an older release does not know the route.
void AddUnanswered(const Parts& parts, std::set<std::string>* nodes) {
  nodes->insert(parts.silent.begin(), parts.silent.end());
  for (const Part& part : parts.parts) {
    if (part.status != 200) nodes->insert(part.node);
  }
}

Response MySuspects(const ApiOptions& api, const inspect::SuspectQuery& query) {
  const absl::StatusOr<inspect::ClientIds> suspects = api.clients->Suspects(query);
  return suspects.ok() ? Ok({{"suspects", *suspects}}) : Fail(suspects.status());
}

// body: has the hashes of aliases.
Response MySuspectsByHash(const ApiOptions& api, inspect::SuspectQuery query, const Json& body) {
  query.kind = shard::ProblemKind::kDeadLetter;
  for (const Json& hash : body["hashes"]) {
    if (hash.is_number_unsigned()) query.hashes.insert(hash.get<uint32_t>());
  }
  return MySuspects(api, query);
}

// Adds a list for each node. Returns the hashes of the aliases, which it leaves out of the lists.
std::set<uint32_t> CollectSuspects(const Parts& parts, std::vector<inspect::ClientIds>* lists) {
  std::set<uint32_t> hashes;
  for (const Part& part : parts.parts) {
    std::erase_if(lists->emplace_back(SuspectsIn(*part.json)), [&](const std::string& client_id) {
      const uint32_t hash = shard::HashInAlias(client_id);
      if (hash != 0 && hashes.size() <= inspect::kMaxSuspects) hashes.insert(hash);
      return hash != 0;
    });
  }
  return hashes;
}

// On the suspects in the body.
Reply MyEvidence(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  return WithEvidence(Json::object(), SuspectsIn(body), *api.clients);
}

Parts GatherEvidence(const ApiOptions& api, Request request, const inspect::ClientIds& suspects) {
  if (suspects.empty()) return {};
  request.body = TextOf({{"suspects", suspects}});
  return Gather(request, api.peers, api.node_name(), ResponseOf(MyEvidence(api, request)));
}

Reply MyPartOfProblems(const ApiOptions& api, const Request& request,
                       const inspect::SuspectQuery& query) {
  if (request.body.empty()) return MySuspects(api, query);
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  if (body.contains("hashes")) return MySuspectsByHash(api, query, body);
  return MyEvidence(api, request);
}

Reply ListProblems(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto kind,
                   ChoiceOf<shard::ProblemKind>(request, "kind", shard::kProblemNames));
  inspect::SuspectQuery query{kind, ParameterOf(request, "search").value_or("")};
  const std::optional<std::string> tenant = ParameterOf(request, "tenant");
  const std::string prefix = tenant ? tenants::IdPrefixOf(*tenant) : "";
  if (query.search.empty()) query.search = prefix;
  ASSIGN_OR_RETURN(const auto limit, LimitOf(request));
  if (request.from_node) return MyPartOfProblems(api, request, query);

  Request told = request;
  told.body.clear();
  if (told.query.erase("tenant") > 0) {  // older releases know only the search
    told.query.erase("search");
    told.query.emplace("search", query.search);
  }
  const Parts named = Gather(told, api.peers, api.node_name(), MySuspects(api, query));
  std::vector<inspect::ClientIds> lists;
  const std::set<uint32_t> hashes = CollectSuspects(named, &lists);
  if (!named.silent.empty()) told.patience_ms = kShortPatienceMs;
  std::set<std::string> silent;
  if (!hashes.empty()) {
    const Json body = {{"hashes", hashes}};
    told.body = TextOf(body);
    const Parts found =
        Gather(told, api.peers, api.node_name(), MySuspectsByHash(api, query, body));
    CollectSuspects(found, &lists);
    AddUnanswered(found, &silent);
  }
  const inspect::ClientIds suspects = inspect::MergeSuspects(lists);
  Parts examined = GatherEvidence(api, told, suspects);
  std::vector<FaultyClient> faulty = FaultyAmong(suspects, TakeEvidence(&examined), query);
  std::erase_if(faulty, [&](const auto& each) { return !each.client_id.starts_with(prefix); });

  AddUnanswered(named, &silent);
  AddUnanswered(examined, &silent);
  return Ok({{"clients", FaultyJson(faulty, limit)},
             {"total", faulty.size()},
             {"truncated", faulty.size() > limit ||
                               std::max(suspects.size(), hashes.size()) > inspect::kMaxSuspects},
             {"silent_nodes", silent}});
}

}  // namespace

void AddProblemRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/problems", Role::kRead, {"kind", "search", "limit", "tenant"}, &api,
              ListProblems);
}

}  // namespace skein::admin

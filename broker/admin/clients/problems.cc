// The list of clients that have a problem.
//
// Purpose: GET /api/v1/problems. It asks all nodes for their suspects, and then for their evidence
// on these. If some suspects are aliases, a question in between finds their clients. Thread: any of
// the API's. Limits: inspect::kMaxSuspects clients are examined.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/tenants/names.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/evidence.h"
#include "broker/base/take_turns.h"

namespace skein::admin {
namespace {

using ops::ExamineSuspects;

Result<ExamineSuspects::Answer> ExamineOwnSuspects(const ApiOptions& api,
                                                   const Call<ExamineSuspects>& call) {
  ExamineSuspects::Answer answer;
  if (!call.body.suspects.empty()) {
    RETURN_IF_ERROR(AddEvidence(*api.clients, call.body.suspects, &answer));
    return answer;
  }
  inspect::SuspectQuery query{
      ParseEnum<shard::ProblemKind>(call.parameters.kind.value_or(""), shard::kProblemNames),
      call.parameters.search,
      {call.body.hashes.begin(), call.body.hashes.end()},
      call.parameters.tenant ? tenants::IdPrefixOf(*call.parameters.tenant) : ""};
  if (!query.hashes.empty()) query.kind = shard::ProblemKind::kDeadLetter;
  ASSIGN_OR_RETURN(answer.suspects, api.clients->Suspects(query));
  return answer;
}

// The questions to all nodes for one answer.
struct SuspectSearch {
  PartsFor<ExamineSuspects> Ask(const ExamineSuspects::Body& body) {
    Request told = ops::RequestOf<ExamineSuspects>(parameters, body);
    told.who = who;
    const Call<ExamineSuspects> call{told, parameters, body};
    auto parts = GatherParts(api, call, ExamineOwnSuspects(api, call), patience_ms);
    if (!parts.silent.empty()) patience_ms = kShortPatienceMs;
    parts.CountFailuresAsSilent();
    silent.insert(parts.silent.begin(), parts.silent.end());
    return parts;
  }

  // Adds a list for each node. An alias is left out of the list, and its hash is noted.
  void Collect(const ExamineSuspects::Body& body) {
    for (const NodeAnswer<ExamineSuspects::Answer>& each : Ask(body).answers) {
      if (!each.value) continue;
      std::erase_if(lists.emplace_back(ops::ValueOrEmpty(each.value->suspects)),
                    [this](const std::string& client_id) {
                      const uint32_t hash = shard::HashInAlias(client_id);
                      if (hash != 0 && hashes.size() <= inspect::kMaxSuspects) hashes.insert(hash);
                      return hash != 0;
                    });
    }
  }

  const ApiOptions& api;
  const std::string who;
  const ExamineSuspects::Parameters parameters;
  int patience_ms = kUsualPatienceMs;
  std::set<std::string> silent = {};
  std::vector<inspect::ClientIds> lists = {};
  std::set<uint32_t> hashes = {};
};

size_t FirstProblemKind(const ops::ClientProblems& client) {
  return *ParseEnum<size_t>(client.problems.front().kind, shard::kProblemNames);
}

// Keeps `limit` clients, sorted so that a row keeps its place from one answer to the next.
void CutInTurns(std::vector<ops::ClientProblems>* clients, size_t limit) {
  TakeTurns(clients, FirstProblemKind);
  clients->resize(std::min(clients->size(), limit));
  std::ranges::sort(*clients, {}, [](const ops::ClientProblems& client) {
    return std::pair(FirstProblemKind(client), std::string_view(client.client_id));
  });
  TakeTurns(clients, FirstProblemKind);
}

Result<ops::Problems> ListProblems(const ApiOptions& api, const Call<ops::ListProblems>& call) {
  const ops::ListProblems::Parameters& asked = call.parameters;
  const std::string prefix = asked.tenant ? tenants::IdPrefixOf(*asked.tenant) : "";
  // The last release ignores `tenant` here, and finds a tenant's clients only by their prefix.
  SuspectSearch search{api,
                       call.request.who,
                       {.kind = asked.kind,
                        .search = asked.search.empty() ? prefix : asked.search,
                        .tenant = asked.tenant}};
  search.Collect({});
  const size_t aliases = search.hashes.size();
  if (aliases > 0) search.Collect({.hashes = {search.hashes.begin(), search.hashes.end()}});
  const inspect::ClientIds suspects = inspect::MergeSuspects(search.lists);
  inspect::EvidenceByClient evidence;
  if (!suspects.empty()) evidence = EvidenceIn(search.Ask({.suspects = suspects}));

  ops::Problems answer;
  const auto wanted = [&](const ops::Problem& each) {
    return !asked.kind || each.kind == *asked.kind;
  };
  for (const std::string& client_id : suspects) {
    ops::ClientProblems client = DiagnosisOf(client_id, evidence[client_id]);
    if (client_id.starts_with(prefix) && std::ranges::any_of(client.problems, wanted))
      answer.clients.push_back(std::move(client));
  }
  answer.total = answer.clients.size();
  answer.truncated =
      answer.total > asked.limit || std::max(suspects.size(), aliases) > inspect::kMaxSuspects;
  CutInTurns(&answer.clients, asked.limit);
  answer.silent_nodes.assign(search.silent.begin(), search.silent.end());
  return answer;
}

}  // namespace

void AddProblemRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListProblems>(&api, ListProblems);
  router->Add<ExamineSuspects>(&api, ExamineOwnSuspects);
}

}  // namespace skein::admin

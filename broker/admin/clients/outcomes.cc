// How a publish has ended, by its id.
//
// Purpose: GET /api/v1/outcomes adds up the command logs of all nodes. Thread: any of the API's.
// Limits: those of shard::CommandLog.
#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "broker/access/tenants/names.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/evidence.h"

namespace skein::admin {
namespace {

using ops::ListOutcomes;

void CutOutcomeRows(std::vector<ops::ClientOutcome>* rows, size_t limit) {
  std::ranges::sort(*rows, {}, [](const ops::ClientOutcome& row) {
    return std::tuple(row.outcome == kReceiptOutcomeNames.front(), std::string_view(row.client_id),
                      row.time.value_or(ops::Time()));
  });
  rows->resize(std::min(rows->size(), limit));
}

Result<ListOutcomes::Part> ListOwnOutcomes(const ApiOptions& api, const Call<ListOutcomes>& call) {
  const ListOutcomes::Parameters& asked = call.parameters;
  if (asked.id.empty()) return Fail(400, "id: the id of a publish is needed");
  ASSIGN_OR_RETURN(
      const RememberedOutcomes known,
      api.clients->OutcomesOf(asked.id, asked.tenant ? tenants::IdPrefixOf(*asked.tenant) : ""));
  ListOutcomes::Part part{.forgotten_until = known.forgotten_until};
  for (const auto& [topic, publish] : known.by_topic) {
    ops::Map<uint64_t> counts;
    for (size_t i = 0; i < publish.counts.size(); ++i) {
      if (publish.counts.at(i) > 0)
        counts[std::string(kReceiptOutcomeNames.at(i))] = publish.counts.at(i);
    }
    part.publishes.push_back({topic, publish.received_at, counts});
  }
  for (const auto& [client_id, command] : known.by_client)
    part.clients.push_back({OutcomeOfCommand(command), client_id});
  CutOutcomeRows(&part.clients, asked.limit);
  return part;
}

ops::Outcomes MergeOutcomes(const ApiOptions& /*api*/, const Call<ListOutcomes>& call,
                            PartsFor<ListOutcomes> parts) {
  parts.CountFailuresAsSilent();
  TimeMs forgotten_until = 0;
  for (const auto& each : parts.answers)
    forgotten_until = std::max(forgotten_until, each.value ? each.value->forgotten_until : 0);
  const std::vector<ListOutcomes::Publish> publishes =
      parts.TakeRows(&ListOutcomes::Part::publishes);
  std::map<std::string, TimeMs> latest;  // by topic
  for (const ListOutcomes::Publish& publish : publishes)
    latest[publish.topic] = std::max(latest[publish.topic], publish.received_at);
  ops::Outcomes all;
  all.complete = parts.silent.empty() && !publishes.empty();
  for (const ListOutcomes::Publish& publish : publishes) {
    if (publish.received_at != latest[publish.topic]) continue;
    all.complete &= publish.received_at > forgotten_until;
    for (const auto& [outcome, receipts] : publish.counts)
      all.counts[outcome] += receipts;
  }
  all.clients = parts.TakeRows(&ListOutcomes::Part::clients);
  std::erase_if(all.clients, [&latest](const ops::ClientOutcome& row) {
    return row.received_at.value_or(ops::Time()).ms < latest[row.topic];
  });
  CutOutcomeRows(&all.clients, call.parameters.limit);
  all.silent_nodes = parts.silent;
  return all;
}

}  // namespace

void AddOutcomeRoutes(const ApiOptions& api, Router* router) {
  router->Add<ListOutcomes>(&api, ListOwnOutcomes, MergeOutcomes);
}

}  // namespace skein::admin

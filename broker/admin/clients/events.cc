#include "broker/admin/clients/events.h"

#include <algorithm>
#include <tuple>

#include "broker/admin/clients/evidence.h"
#include "broker/admin/operations/clients.h"

namespace skein::admin {
namespace {

Result<ops::ListEvents::Part> ListOwnEvents(const ApiOptions& api,
                                            const Call<ops::ListEvents>& call) {
  const ops::ListEvents::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  // A node that was not there before begins at its beginning.
  const auto mine = after.empty() ? std::nullopt : std::optional(after[api.node_name()]);
  ASSIGN_OR_RETURN(ops::ListEvents::Part part, api.clients->EventsOf(asked, mine));
  for (ops::Event& event : part.events)
    event.node = api.node_name();
  if (asked.client_id) RETURN_IF_ERROR(AddEvidence(*api.clients, {*asked.client_id}, &part));
  return part;
}

Result<ops::Events> MergeEvents(const ApiOptions& /*api*/, const Call<ops::ListEvents>& call,
                                PartsFor<ops::ListEvents> parts) {
  parts.CountRefusalsAsSilent();
  ASSIGN_OR_RETURN(auto last, AfterOf(call.parameters.after));
  ops::Events answer;
  std::vector<ops::Event>& rows = answer.events;
  rows = parts.TakeRows(&ops::ListEvents::Part::events);
  std::ranges::sort(rows, {}, [](const ops::Event& event) {
    return std::tuple(event.time.value_or(ops::Time()), std::string_view(event.node), event.id);
  });
  if (last.empty() && rows.size() > call.parameters.limit)
    rows.erase(rows.begin(), rows.end() - static_cast<ptrdiff_t>(call.parameters.limit));
  if (const std::optional<std::string>& id = call.parameters.client_id)
    answer.problems = DiagnosisOf(*id, EvidenceIn(parts)[*id]).problems;
  // A silent node goes on where it was.
  for (const auto& each : parts.answers)
    last[each.node] = each.value ? each.value->last : 0;
  answer.last = AfterText(last);
  answer.silent_nodes = parts.silent;
  return answer;
}

}  // namespace

void AddEventRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListEvents>(&api, ListOwnEvents, MergeEvents);
}

}  // namespace skein::admin

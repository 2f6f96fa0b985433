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
  EventQuery query{.kind = ParseEnum<shard::EventKind>(asked.kind.value_or(""), shard::kEventNames),
                   .client_id = asked.client_id,
                   .user_name = asked.username,
                   .limit = asked.limit,
                   .tenant = asked.tenant};
  ASSIGN_OR_RETURN(auto after, AfterOf(call.request));
  // A node that was not there before begins at its beginning.
  if (!after.empty()) query.after = after[api.node_name()];
  ASSIGN_OR_RETURN(const Events found, api.clients->EventsOf(query));
  ops::ListEvents::Part part;
  for (const shard::ClientEvent& event : found.events) {
    part.events.push_back({.id = event.number,
                           .time = ops::TimeOrNull(event.time),
                           .node = api.node_name(),
                           .kind = std::string(shard::kEventNames[static_cast<size_t>(event.kind)]),
                           .client_id = ops::OrNull(event.client_id),
                           .username = ops::OrNull(event.user_name),
                           .listener = ops::OrNull(event.listener),
                           .address = ops::OrNull(event.address),
                           .reason = ops::OrNull(event.reason),
                           .topic = ops::OrNull(event.topic),
                           .rule = ops::OrNull(event.rule)});
  }
  part.last = found.last;
  if (asked.client_id) RETURN_IF_ERROR(AddEvidence(*api.clients, {*asked.client_id}, &part));
  return part;
}

Result<ops::Events> MergeEvents(const ApiOptions& /*api*/, const Call<ops::ListEvents>& call,
                                PartsFor<ops::ListEvents> parts) {
  parts.CountRefusalsAsSilent();
  ASSIGN_OR_RETURN(auto last, AfterOf(call.request));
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

// Starts, reads and ends traces on all nodes.
//
// Purpose: docs/troubleshooting.md says what the answers mean. Thread: any of the API's. Limits:
// those of trace::Book.
#include "broker/admin/traces/traces.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/operations/traces.h"
#include "broker/admin/traces/explain.h"

namespace skein::admin {
namespace {

constexpr size_t kMostTraceEvents = 1'000;        // of a node, in one answer
constexpr size_t kMostTraceJsonBytes = 2u << 20;  // likewise
constexpr char kNoSuchTrace[] = "there is no such trace";

ops::SharedTrace SharedTraceOf(const trace::Spec& spec, TimeMs now) {
  return {{spec.client_id, spec.filter}, spec.id, std::max<TimeMs>(spec.ends_at - now, 0)};
}

ops::TraceSummary SummaryOfTrace(const ops::SharedTrace& shared) {
  return {shared.id, ops::OrNull(shared.client_id), ops::OrNull(shared.topic),
          (shared.milliseconds.value_or(0) + 999) / 1'000};
}

absl::Status CheckTraceSubject(const ops::TraceSubject& subject) {
  if (subject.client_id.size() > UINT16_MAX) return absl::InvalidArgumentError("client_id: a text");
  if (subject.topic.size() > UINT16_MAX) return absl::InvalidArgumentError("topic: a text");
  const std::string wrong = trace::Book::Check({{}, subject.client_id, subject.topic});
  return wrong.empty() ? absl::OkStatus() : absl::InvalidArgumentError(wrong);
}

Result<ops::StartedTrace> StartOwnTrace(const ApiOptions& api, const ops::SharedTrace& shared) {
  RETURN_IF_ERROR(CheckTraceSubject(shared));
  if (shared.id.empty() || !shared.milliseconds)
    return Fail(400, "not what a node says about a trace");
  const uint64_t left = std::min(*shared.milliseconds, trace::Book::kMostSeconds * uint64_t{1'000});
  const trace::Spec spec{shared.id, shared.client_id, shared.topic,
                         api.traces->Now() + static_cast<TimeMs>(left)};
  RETURN_IF_ERROR(api.node->Cluster().status());
  const absl::Status started = api.traces->StartTrace(spec);
  if (absl::IsResourceExhausted(started)) return Fail(429, std::string(started.message()));
  if (!started.ok()) return started;
  return ops::StartedTrace{{}, spec.id, (spec.ends_at - api.traces->Now() + 500) / 1'000};
}

Result<ops::StartedTrace> JoinTrace(const ApiOptions& api, const Call<ops::JoinTrace>& call) {
  return StartOwnTrace(api, call.body);
}

Result<ops::StartedTrace> CreateTrace(const ApiOptions& api, const Call<ops::CreateTrace>& call) {
  RETURN_IF_ERROR(CheckTraceSubject(call.body));
  const ops::SharedTrace shared{call.body, api.traces->NewTraceId(), call.body.seconds * 1'000};
  Result<ops::StartedTrace> started = StartOwnTrace(api, shared);
  if (!started.has_value()) return started;
  auto others = AskNodes<ops::JoinTrace>(api.peers, {call.request.who}, {}, shared);
  others.CountRefusalsAsSilent();
  started->silent_nodes = others.silent;
  return started;
}

ops::TraceEvent TraceEventOf(const trace::Event& event, const ops::Cluster& cluster) {
  ops::TraceEvent shown{.id = event.id,
                        .time = {event.time},
                        .node = cluster.node,
                        .step = std::string(trace::NameOf(event.step)),
                        .client_id = ops::OrNull(event.client_id),
                        .topic = ops::OrNull(event.topic),
                        .qos = static_cast<uint8_t>(event.qos),
                        .dup = event.dup,
                        .retain = event.retain,
                        .why = ops::OrNull(event.why),
                        .rule = ops::OrNull(event.rule)};
  if (event.message != 0) shown.message = absl::StrCat(absl::Hex(event.message, absl::kZeroPad16));
  if (event.packet_id != 0) shown.packet_id = event.packet_id;
  for (const uint32_t node : event.nodes)
    shown.nodes.push_back(NameOfNode(static_cast<shard::NodeNumber>(node), cluster));
  return shown;
}

Result<ops::ReadTraceOfNode::Answer> ReadOwnTrace(const ApiOptions& api,
                                                  const Call<ops::ReadTraceOfNode>& call) {
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  if (call.body.milliseconds.value_or(0) > 0) {
    const Result<ops::StartedTrace> joined = StartOwnTrace(api, call.body);
    if (!joined.has_value()) return joined.ToResponse();
  }
  const auto read =
      api.traces->ReadTrace(call.parameters.id, after[cluster.node], kMostTraceEvents);
  if (!read) return Fail(404, kNoSuchTrace);
  ops::ReadTraceOfNode::Answer part{.spec = SharedTraceOf(read->spec, api.traces->Now()),
                                    .last = read->last,
                                    .lost = read->lost,
                                    .done = read->done};
  PayloadViewer viewer(api, kMostTraceJsonBytes);
  for (const trace::Event& event : read->events) {
    part.events.push_back(TraceEventOf(event, cluster));
    if (!event.payload) continue;
    part.events.back().decoded =
        viewer.View({.topic = event.topic, .payload = *event.payload, .retain = event.retain},
                    event.payload_bytes);
  }
  return part;
}

Result<ops::Trace> GetTrace(const ApiOptions& api, const Call<ops::GetTrace>& call) {
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  const auto mine = ReadOwnTrace(api, {call.request, call.parameters});
  if (!mine.has_value() && mine.status() != 404) return mine.ToResponse();
  Request told = call.request;
  told.body = mine.has_value() ? ops::Encode(mine->spec) : "";
  auto parts = GatherParts<ops::ReadTraceOfNode>(api, {told}, mine);
  parts.CountRefusalsAsSilent();
  std::erase_if(parts.answers, [](const auto& each) { return !each.value; });
  if (parts.answers.empty() && parts.silent.empty()) return Fail(404, kNoSuchTrace);
  if (parts.answers.empty()) return Fail(503, "no node that answers has such a trace");

  ops::Trace answer{SummaryOfTrace(parts.answers.front().value->spec)};
  answer.silent_nodes = parts.silent;
  answer.done = true;
  after.try_emplace(api.node_name());
  for (const auto& each : parts.answers) {
    after[each.node] = each.value->last;
    answer.lost += each.value->lost;
    answer.done &= each.value->done;
  }
  answer.last = AfterText(after);
  answer.events = parts.TakeRows(&ops::ReadTraceOfNode::Answer::events);
  std::ranges::stable_sort(answer.events, {}, &ops::TraceEvent::time);  // keeps each node's order
  return answer;
}

Result<ops::DeleteTrace::Part> EndOwnTrace(const ApiOptions& api,
                                           const Call<ops::DeleteTrace>& call) {
  RETURN_IF_ERROR(api.node->Cluster().status());
  if (!api.traces->EndTrace(call.parameters.id)) return Fail(404, kNoSuchTrace);
  return ops::DeleteTrace::Part{true};
}

Result<ops::DeletedTrace> DeleteTrace(const ApiOptions& api, const Call<ops::DeleteTrace>& call) {
  const Result<ops::DeleteTrace::Part> mine = EndOwnTrace(api, call);
  if (!mine.has_value() && mine.status() != 404) return mine.ToResponse();
  const auto parts = GatherParts(api, call, mine);
  const bool found =
      std::ranges::any_of(parts.answers, [](const auto& each) { return each.value.has_value(); });
  if (!found && parts.silent.empty()) return mine.ToResponse();
  return ops::DeletedTrace{{parts.silent}, found};
}

// Those that this node follows: all of the cluster's, but for what it missed.
ops::TraceList ListTraces(const ApiOptions& api, const Call<ops::ListTraces>& /*call*/) {
  ops::TraceList list;
  for (const trace::Spec& spec : api.traces->All())
    list.traces.push_back(SummaryOfTrace(SharedTraceOf(spec, api.traces->Now())));
  return list;
}

}  // namespace

void AddTraceRoutes(const ApiOptions& api, Router* router) {
  AddExplainRoute(api, router);
  router->Add<ops::CreateTrace>(&api, CreateTrace);
  router->Add<ops::JoinTrace>(&api, JoinTrace);
  router->Add<ops::ListTraces>(&api, ListTraces);
  router->Add<ops::GetTrace>(&api, GetTrace);
  router->Add<ops::ReadTraceOfNode>(&api, ReadOwnTrace);
  router->Add<ops::DeleteTrace>(&api, EndOwnTrace, DeleteTrace);
}

}  // namespace skein::admin

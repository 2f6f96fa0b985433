#include "broker/admin/definitions/definition_rollout.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/time/clock.h"
#include "broker/access/users/directory.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/operations/status.h"
#include "broker/admin/operations/stored.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/server/definitions/keeper.h"
#include "broker/server/definitions/merge.h"
#include "broker/session/connector_ids.h"
#include "broker/session/queue_ids.h"
#include "broker/session/streams.h"

namespace skein::admin {
namespace {

using definitions::Entry;

constexpr int kRolloutPollMs = 20;
constexpr int kPeersShardsMs = 2'000;

// Of its queue, and of its dead letters.
std::vector<std::string> SessionIdsOf(const Entry& entry) {
  if (entry.kind == "streams") return {session::StreamIdOf(entry.name)};
  const std::string id =
      std::string(entry.kind == "queues" ? session::kQueueIdPrefix : session::kConnectorIdPrefix) +
      entry.name;
  return {id, session::DeadLettersIdOf(id)};
}

// Only the members that are online.
ops::Texts SilentMembers(const ApiOptions& api, ops::Texts silent) {
  const absl::StatusOr<ops::Cluster> view = api.node->Cluster();
  if (!view.ok()) return silent;
  for (const ops::Member& member : view->members) {
    if (member.state == ops::MemberState::kOffline && !member.self) std::erase(silent, member.node);
  }
  return silent;
}

// A session of a partition that nobody serves now would be missed.
bool AreAllServed(const ApiOptions& api) {
  return api.node->CountUnserved().value_or(1) == 0;
}

// Returns NotFound if the session does not exist.
absl::StatusOr<uint64_t> CountMessages(const ApiOptions& api, const std::string& client_id) {
  const bool were_served = AreAllServed(api);
  const absl::StatusOr<QueueBatch> here = api.stored->ReadQueue(client_id, {}, 1);
  if (here.ok()) return here->total;
  if (!absl::IsNotFound(here.status())) return here.status();
  ops::ListQueuedMessages::Parameters query;
  query.client_id = client_id;
  query.limit = 1;
  const auto others =
      AskNodes<ops::ListQueuedMessages>(api.peers, {.patience_ms = kLongPatienceMs}, query);
  for (const auto& each : others.answers) {
    if (each.value) return each.value->total;
  }
  if (were_served && SilentMembers(api, others.silent).empty() && AreAllServed(api))
    return here.status();
  return absl::UnavailableError("a node does not say what is queued; try again, or use --force");
}

Lagging FindLagging(const ApiOptions& api, catalog::Revision revision,
                    const std::vector<definitions::Step>& steps) {
  const PartsFor<ops::ListDefinitions> parts = GatherProgress(api);
  Lagging lagging{SilentMembers(api, parts.silent), {}};
  std::set<std::string> subscribed;
  for (const auto& each : parts.answers) {
    if (!each.value) continue;
    if (each.value->revision < revision) lagging.nodes.push_back(each.node);
    subscribed.insert(each.value->subscribed.begin(), each.value->subscribed.end());
    for (const definitions::Step& step : steps) {
      const auto error = each.value->errors.find(step.entry().key());
      if (error != each.value->errors.end())
        lagging.errors.push_back(
            absl::StrCat(error->first, " on ", each.node, ": ", error->second));
    }
  }
  for (const definitions::Step& step : steps) {
    if (!step.after || !step.after->has_sessions()) continue;
    const bool acts = step.after->kind == "connectors"
                          ? subscribed.contains(step.after->name)
                          : step.before || !lagging.nodes.empty() ||
                                CountMessages(api, SessionIdsOf(*step.after).front()).ok();
    if (!acts) lagging.definitions.push_back(step.after->key());
  }
  return lagging;
}

std::vector<ops::Undeclared> UndeclaredHere(const ApiOptions& api) {
  const absl::StatusOr<ops::NodeOverview> own = api.node->Overview(/*with_history=*/false);
  return own.ok() && own->undeclared ? *own->undeclared : std::vector<ops::Undeclared>();
}

}  // namespace

ops::ListDefinitions::Part ProgressOfNode(const ApiOptions& api) {
  // First, because a connector that is listed afterwards belongs to this revision or a later one.
  const definitions::Progress progress = api.definitions->progress();
  ops::ListDefinitions::Part part{progress.applied, progress.on_shards, progress.flaws};
  if (api.check_failures) part.check_failures = api.check_failures();
  for (const connectors::Status& status : api.connectors->List()) {
    if (status.subscribed) part.subscribed.push_back(status.name);
  }
  return part;
}

PartsFor<ops::ListDefinitions> GatherProgress(const ApiOptions& api) {
  const Request request = ops::RequestOf<ops::ListDefinitions>();
  auto parts =
      GatherParts<ops::ListDefinitions>(api, {request}, ProgressOfNode(api), kShortPatienceMs);
  parts.CountFailuresAsSilent();
  return parts;
}

Lagging AwaitRollout(const ApiOptions& api, catalog::Revision revision,
                     const std::vector<definitions::Step>& steps) {
  const absl::Time until = absl::Now() + absl::Milliseconds(kRolloutMs);
  for (;; absl::SleepFor(absl::Milliseconds(kRolloutPollMs))) {
    Lagging lagging = FindLagging(api, revision, steps);
    if (!lagging.any() || absl::Now() >= until) return lagging;
  }
}

void AwaitPeersShards(Peers* peers, catalog::Revision revision) {
  const auto lags = [revision](const PeerAnswer& each) {
    const auto part = ops::Decode<ops::ListDefinitions::Part>(each.response.body);
    return (part.ok() ? part->on_shards : 0) < revision;
  };
  const absl::Time until = absl::Now() + absl::Milliseconds(kPeersShardsMs);
  Request request = ops::RequestOf<ops::ListDefinitions>();
  request.patience_ms = kShortPatienceMs;
  while (std::ranges::any_of(peers->Ask(request).answers, lags) && absl::Now() < until)
    absl::SleepFor(absl::Milliseconds(kRolloutPollMs));
}

absl::StatusOr<uint64_t> CountBacklog(const ApiOptions& api, const Entry& entry) {
  uint64_t messages = 0;
  for (const std::string& id : SessionIdsOf(entry)) {
    const absl::StatusOr<uint64_t> count = CountMessages(api, id);
    if (!count.ok() && !absl::IsNotFound(count.status()) && messages == 0) return count.status();
    messages += count.value_or(0);
  }
  return messages;
}

std::vector<ops::Undeclared> ListUndeclared(const ApiOptions& api) {
  std::vector<ops::Undeclared> all = UndeclaredHere(api);
  auto others = AskNodes<ops::GetOverview>(api.peers, {.patience_ms = kShortPatienceMs}, {});
  for (const ops::NodeOverview& node : others.TakeRows(&ops::GetOverview::Part::nodes)) {
    if (node.undeclared) all.insert(all.end(), node.undeclared->begin(), node.undeclared->end());
  }
  return all;
}

bool IsAmong(const Entry& named, const std::vector<ops::Undeclared>& undeclared) {
  return std::ranges::any_of(undeclared, [&named](const ops::Undeclared& each) {
    return each.kind == named.kind && each.name == named.name;
  });
}

// The asking node may be late: the name can be in use again, by the catalog or by the files.
Result<ops::EndDefinitionSessions::Answer> EndSessionsHere(const ApiOptions& api,
                                                           const Entry& named) {
  const std::vector<Entry> entries = definitions::EntriesOf(api.users->catalog().table());
  const auto entry = std::ranges::find(entries, named.key(), &Entry::key);
  if (entry == entries.end()) {
    if (!IsAmong(named, UndeclaredHere(api))) return ops::EndDefinitionSessions::Answer{false};
  } else if (!entry->deleted || api.definitions->progress().applied < entry->revision) {
    return Fail(409, "this node has not stopped it");
  }
  if (definitions::KeysOfDefinitions(*api.definitions->files()).contains(named.key()))
    return ops::EndDefinitionSessions::Answer{false};
  for (const std::string& id : SessionIdsOf(named)) {
    const absl::Status ended = api.clients->EndSession(id);
    if (!ended.ok() && !absl::IsNotFound(ended)) return Fail(ended);
  }
  return ops::EndDefinitionSessions::Answer{true};
}

bool EndSessionsEverywhere(const ApiOptions& api, const Entry& named) {
  if (!AreAllServed(api)) return false;
  const bool ended_here = EndSessionsHere(api, named).has_value();
  auto others = AskNodes<ops::EndDefinitionSessions>(api.peers, {.patience_ms = kLongPatienceMs},
                                                     {named.kind, named.name});
  others.CountFailuresAsSilent();
  return ended_here && SilentMembers(api, others.silent).empty() && AreAllServed(api);
}

void FinishDeletions(const ApiOptions& api) {
  const catalog::Table table = api.users->catalog().table();
  catalog::Batch batch;
  for (const Entry& entry : definitions::EntriesOf(table)) {
    if (!entry.deleted) continue;
    if (!EndSessionsEverywhere(api, entry)) break;
    definitions::EraseEntry(entry, &batch);
    batch.changes.back().expect = entry.revision;
  }
  if (!batch.changes.empty()) api.users->catalog().SubmitAndWait(std::move(batch));
}

}  // namespace skein::admin

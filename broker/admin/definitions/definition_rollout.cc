#include "broker/admin/definitions/definition_rollout.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "broker/access/users/directory.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/cluster/node.h"
#include "broker/server/definitions/keeper.h"
#include "broker/server/definitions/merge.h"
#include "broker/session/connector_ids.h"
#include "broker/session/queue_ids.h"

namespace skein::admin {
namespace {

using definitions::Entry;

constexpr int kRolloutPollMs = 20;
constexpr int kPeersShardsMs = 2'000;

Request RequestToNodes(const char* method, std::string path, int patience_ms) {
  Request request;
  request.method = method;
  request.path = std::move(path);
  request.patience_ms = patience_ms;
  return request;
}

// Of its queue, and of its dead letters.
std::vector<std::string> SessionIdsOf(const Entry& entry) {
  const std::string id =
      std::string(entry.kind == "queues" ? session::kQueueIdPrefix : session::kConnectorIdPrefix) +
      entry.name;
  return {id, session::DeadLettersIdOf(id)};
}

// Only the members that are online.
std::vector<std::string> SilentMembers(const ApiOptions& api, Parts parts) {
  AddFailures(&parts);
  const absl::StatusOr<ClusterStatus> view = api.node->Cluster();
  if (!view.ok()) return parts.silent;
  for (const ClusterMember& member : view->members) {
    if (member.state == "offline" && !member.self) std::erase(parts.silent, member.node);
  }
  return parts.silent;
}

// Returns NotFound if no node has the session.
absl::StatusOr<uint64_t> CountMessages(const ApiOptions& api, const std::string& client_id) {
  const absl::StatusOr<ClientQueue> here = api.clients->Queue(client_id, 1, /*after=*/0);
  if (here.ok()) return here->total;
  if (!absl::IsNotFound(here.status())) return here.status();
  const std::string segment = absl::StrReplaceAll(client_id, {{"/", "%2F"}});
  Request request = RequestToNodes("GET", "/api/v1/clients/" + segment + "/queue", kLongPatienceMs);
  request.query.emplace("limit", "1");
  Parts parts = Gather(request, api.peers, api.node_name(), Fail(here.status()));
  for (const Part& part : parts.parts) {
    if (part.status == 200) return CountOf(*part.json, "total");
  }
  parts.parts.clear();
  if (SilentMembers(api, parts).empty()) return here.status();
  return absl::UnavailableError("a node does not say what is queued; try again, or use --force");
}

Lagging FindLagging(const ApiOptions& api, catalog::Revision revision,
                    const std::vector<definitions::Step>& steps) {
  const Parts parts = GatherProgress(api);
  Lagging lagging{SilentMembers(api, parts), {}};
  std::set<Json> subscribed;
  for (const Part& part : parts.parts) {
    if (part.status != 200) continue;
    if (CountOf(*part.json, "revision") < revision) lagging.nodes.push_back(part.node);
    for (const Json& name : part.json->value("subscribed", Json::array()))
      subscribed.insert(name);
    for (const definitions::Step& step : steps) {
      const std::string key = step.entry().key();
      const std::string error = StringOf(part.json->value("errors", Json()), key.c_str());
      if (!error.empty())
        lagging.errors.push_back(absl::StrCat(key, " on ", part.node, ": ", error));
    }
  }
  for (const definitions::Step& step : steps) {
    if (!step.after || !step.after->has_sessions()) continue;
    const bool acts = step.after->kind == "connectors"
                          ? subscribed.contains(Json(step.after->name))
                          : step.before || !lagging.nodes.empty() ||
                                CountMessages(api, SessionIdsOf(*step.after).front()).ok();
    if (!acts) lagging.definitions.push_back(step.after->key());
  }
  return lagging;
}

// A session of a partition that nobody serves now would be missed.
bool EndSessionsEverywhere(const ApiOptions& api, const Entry& entry) {
  const auto all_served = [&api] { return api.node->CountUnserved().value_or(1) == 0; };
  if (!all_served()) return false;
  const Request request =
      RequestToNodes("DELETE", absl::StrCat(kDefinitionsPath, "/", entry.key()), kLongPatienceMs);
  const Parts parts =
      Gather(request, api.peers, api.node_name(), EndSessionsHere(api, entry.key()));
  return SilentMembers(api, parts).empty() && all_served();
}

}  // namespace

Response ProgressOfNode(const ApiOptions& api) {
  // First, because a connector that is listed afterwards belongs to this revision or a later one.
  const definitions::Progress progress = api.definitions->progress();
  Json subscribed = Json::array();
  for (const connectors::Status& status : api.connectors->List()) {
    if (status.subscribed) subscribed.push_back(status.name);
  }
  return Ok({{"revision", progress.applied},
             {"on_shards", progress.on_shards},
             {"errors", progress.flaws},
             {"subscribed", subscribed}});
}

Parts GatherProgress(const ApiOptions& api) {
  return Gather(RequestToNodes("GET", kDefinitionsPath, kShortPatienceMs), api.peers,
                api.node_name(), ProgressOfNode(api));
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
    return CountOf(Json::parse(each.response.body, nullptr, false), "on_shards") < revision;
  };
  const absl::Time until = absl::Now() + absl::Milliseconds(kPeersShardsMs);
  const Request request = RequestToNodes("GET", kDefinitionsPath, kShortPatienceMs);
  while (std::ranges::any_of(peers->Ask(request).answers, lags) && absl::Now() < until)
    absl::SleepFor(absl::Milliseconds(kRolloutPollMs));
}

absl::StatusOr<uint64_t> CountBacklog(const ApiOptions& api, const Entry& entry) {
  uint64_t messages = 0;
  for (const std::string& id : SessionIdsOf(entry)) {
    const absl::StatusOr<uint64_t> count = CountMessages(api, id);
    if (!count.ok() && !absl::IsNotFound(count.status())) return count.status();
    messages += count.value_or(0);
  }
  return messages;
}

// The asking node may be late: the name can be in use again, by the catalog or by the files.
Response EndSessionsHere(const ApiOptions& api, const std::string& key) {
  const std::vector<Entry> entries = definitions::EntriesOf(api.users->catalog().table());
  const auto entry = std::ranges::find(entries, key, &Entry::key);
  if (entry == entries.end() || !entry->deleted ||
      api.definitions->progress().applied < entry->revision)
    return Fail(409, "this node has not stopped it");
  if (definitions::KeysOfDefinitions(*api.definitions->files()).contains(key))
    return Ok({{"deleted", false}});
  for (const std::string& id : SessionIdsOf(*entry)) {
    const absl::Status ended = api.clients->EndSession(id);
    if (!ended.ok() && !absl::IsNotFound(ended)) return Fail(ended);
  }
  return Ok({{"deleted", true}});
}

void FinishDeletions(const ApiOptions& api) {
  const catalog::Table table = api.users->catalog().table();
  catalog::Batch batch;
  batch.cluster_version = kDefinitionsVersion;
  for (const Entry& entry : definitions::EntriesOf(table)) {
    if (!entry.deleted) continue;
    if (!EndSessionsEverywhere(api, entry)) break;
    definitions::EraseEntry(entry, &batch);
    batch.changes.back().expect = entry.revision;
  }
  if (!batch.changes.empty()) api.users->catalog().SubmitAndWait(std::move(batch));
}

}  // namespace skein::admin

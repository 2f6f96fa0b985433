#include "cluster/transition/stranding.h"

#include <optional>
#include <set>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/session/connector_ids.h"
#include "broker/session/queue_ids.h"
#include "broker/shard/publish/hint_target.h"
#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

using shard::publish::HintTarget;

std::string Quantity(uint64_t count, const char* noun) {
  return absl::StrCat(count, " ", noun, count == 1 ? "" : "s");
}

bool IsConfiguredQueue(const session::SessionImage& image) {
  return session::IsConnectorId(image.client_id) || session::IsQueueId(image.client_id) ||
         image.of_stream;
}

}  // namespace

Owners OwnersInList(const std::string& node, const std::vector<std::string>& peers,
                    uint32_t partitions) {
  Owners owners(partitions, kThisNode);
  if (peers.empty()) return owners;
  for (uint32_t partition = 0; partition < partitions; ++partition) {
    const std::string& owner = peers[Rendezvous(partition, peers)];
    if (owner != node) owners[partition] = owner;
  }
  return owners;
}

Owners OwnersInState(const ClusterState& state, replication::StoreId store) {
  Owners owners;
  for (const RowEntry& entry : state.rows) {
    const NodeEntry* const owner = state.Find(entry.row.owner);
    const bool of_other = owner != nullptr && owner->store != store;
    owners.push_back(of_other ? state.NameOf(owner->number) : kThisNode);
  }
  return owners;
}

// The jobs in a session that has ended or expired still go to other members of their group.
bool Stranding::IsOver(const session::SessionImage& image) const {
  constexpr TimeMs kMsASecond = 1'000;
  if (image.expiry_seconds == 0) return image.queued_messages == 0;
  if (IsConfiguredQueue(image) || image.disconnected_at == kNever) return false;
  const auto is_shared = [](const auto& each) { return each.first.starts_with("$share/"); };
  if (image.queued_messages > 0 && absl::c_any_of(image.subscriptions, is_shared)) return false;
  return image.disconnected_at + TimeMs{image.expiry_seconds} * kMsASecond <= now_;
}

// A node sends its outboxes whichever partition stores them, so only their targets count.
bool Stranding::IsOutboxStranded(const std::string& client_id) const {
  if (absl::c_all_of(after_, [this](const auto& owner) { return owner == after_.front(); }))
    return true;  // the node is alone, or gives everything up
  const std::optional<HintTarget> target = HintTarget::Parse(client_id, after_.size());
  if (!target) return false;
  bool moved = false;
  target->Ordered().ForEach([&](session::PartitionId id) {
    moved |= before_.empty() ? after_[id] == kThisNode : after_[id] != before_[id];
  });
  return moved;
}

void Stranding::Add(const session::SessionImage& image) {
  if (HintTarget::IsClientId(image.client_id) && image.queued_messages > 0) {
    in_use_ = true;
    if (!IsOutboxStranded(image.client_id)) return;
    outbox_messages_ += image.queued_messages;
    to_end_.push_back(image.key);
    return;
  }
  if (image.client_id.starts_with('\0') || IsOver(image)) return;
  in_use_ = true;
  if (after_[image.key.partition] == kThisNode) return;
  to_end_.push_back(image.key);
  if (!IsConfiguredQueue(image)) {
    ++sessions_;
    session_messages_ += image.queued_messages;
  } else if (image.queued_messages > 0) {
    ++queues_;
    queue_messages_ += image.queued_messages;
  }
}

std::string Stranding::Describe() const {
  std::string text = absl::StrCat(Quantity(sessions_, "session"), " with ",
                                  Quantity(session_messages_, "queued message"));
  if (queues_ > 0) {
    absl::StrAppend(&text, ", and ", Quantity(queue_messages_, "message"), " in ",
                    Quantity(queues_, "declared or connector queue"));
  }
  if (outbox_messages_ > 0)
    absl::StrAppend(&text, ", and ", Quantity(outbox_messages_, "message"), " in the outbox");
  return text;
}

std::string Stranding::DescribeTaken() const {
  uint64_t taken = 0;
  std::set<std::string> nodes;
  for (size_t partition = 0; partition < before_.size(); ++partition) {
    if (before_[partition] == kThisNode || after_[partition] != kThisNode) continue;
    ++taken;
    nodes.insert(before_[partition]);
  }
  if (taken == 0) return {};
  if (nodes.contains(kUnknownNode)) return "any sessions that the cluster's other nodes served";
  return absl::StrCat("any sessions in the ", Quantity(taken, "partition"), " that ",
                      absl::StrJoin(nodes, ", "), " served");
}

}  // namespace skein::cluster

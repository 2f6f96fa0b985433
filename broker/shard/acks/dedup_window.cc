#include "broker/shard/acks/dedup_window.h"

#include <array>

#include "broker/base/hash.h"
#include "broker/shard/acks/dedup_name.h"

namespace skein::shard::publish {

using session::PartitionId;

namespace {

// No client id has U+0000 in it [MQTT-1.5.4-2].
constexpr std::string_view kClientId("\0given", 6);

// So many are dropped at once from a window that is full.
constexpr size_t kDroppedAtOnce = 256;

mqtt::MessagePtr MakeEntry() {
  mqtt::Message::Init init;
  init.topic = "given";
  init.qos = Qos::kAtLeastOnce;
  return mqtt::Message::Make(init);
}

}  // namespace

uint64_t GroupDedupId(uint64_t id, std::string_view group) {
  return id == 0 ? 0 : StableHash(group, id) | 1;
}

uint64_t ContentHash(std::string_view topic, std::string_view payload) {
  const uint64_t seed = StableHash(topic);
  return StableHash(payload, seed) << 1;
}

DedupWindow::DedupWindow(Uses uses) : Uses(uses), entry_(MakeEntry()) {}

bool DedupWindow::RestoreQueue(const session::SessionImage& image) {
  if (image.client_id != kClientId) return false;
  if (windows_.Find(image.key.partition) != nullptr) return true;
  Window& window = windows_[image.key.partition];
  window.key = image.key;
  window.first_sequence = image.first_sequence;
  window.last_sequence = image.last_sequence;
  window.cursor.Seek(image.first_sequence);
  if (image.queued_messages > 0) Load(&window);
  return true;
}

void DedupWindow::Load(Window* window) {
  pages_.Read(window->key, session::kNoLsn, &window->cursor, window);
}

void DedupWindow::TakePages() {
  while (const auto read = pages_.Take()) {
    Window* const window = read->purpose;
    for (const session::StoredDelivery& entry : read->page.entries) {
      if (entry.subscription_ids.size() != 2) continue;
      window->ids.Add(JoinDedupId(entry.subscription_ids), kMaxAPartition + kDroppedAtOnce);
    }
    if (!read->page.end) Load(window);
  }
}

bool DedupWindow::IsLoading(PartitionId partition) const {
  const Window* const window = windows_.Find(partition);
  return window != nullptr && window->cursor.reading();
}

bool DedupWindow::Has(uint64_t id, PartitionId partition) const {
  const Window* const window = windows_.Find(partition);
  return window != nullptr && window->ids.ids.contains(id);
}

bool DedupWindow::AnybodyHas(uint64_t id) const {
  bool has = TransientHave(id);
  windows_.ids().ForEach([&](PartitionId partition) { has = has || Has(id, partition); });
  return has;
}

DedupWindow::Window& DedupWindow::Open(PartitionId partition) {
  Window& window = windows_[partition];
  if (window.key.number != 0) return window;
  window.key = {partition, journal_.NewKeyNumber()};
  journal_.Append(window.key, session::Connected{kClientId, UINT32_MAX, 5, {}});
  return window;
}

void DedupWindow::Remember(uint64_t id, PartitionId partition) {
  if (journal_.IsBorrowed(partition)) return journal_.AppendBorrowed(partition, LoanDedupId{id});
  Window& window = Open(partition);
  if (window.ids.ids.contains(id)) return;
  const std::array<uint32_t, 2> halves = SplitDedupId(id);
  journal_.Append(window.key, session::Enqueued{++window.last_sequence, entry_, halves,
                                                Qos::kAtLeastOnce, false, 0});
  window.ids.Add(id, kMaxAPartition + kDroppedAtOnce);
  if (window.last_sequence - window.first_sequence + 1 < kMaxAPartition + kDroppedAtOnce) return;
  window.first_sequence += kDroppedAtOnce;
  journal_.Append(window.key, session::DroppedOldest{window.first_sequence, kDroppedAtOnce,
                                                     kDroppedAtOnce * entry_->cost()});
}

void DedupWindow::Ids::Add(uint64_t id, size_t maximum) {
  if (!ids.insert(id).second) return;
  order.push_back(id);
  if (order.size() <= maximum) return;
  ids.erase(order.front());
  order.pop_front();
}

}  // namespace skein::shard::publish

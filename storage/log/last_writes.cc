#include "storage/log/last_writes.h"

#include <algorithm>
#include <string>
#include <utility>

namespace skein::storage {
namespace {

using shard::RetainedStore;
using shard::RetainedWrite;

bool IsNewer(const RetainedWrite& a, const RetainedWrite& b) {
  return a.at > b.at;
}

size_t BytesOf(const RetainedWrite& write) {
  return sizeof write + write.topic.size();
}

}  // namespace

void LastWrites::Add(const mqtt::Message& message) {
  if (bytes_ >= RetainedStore::kLastWritesBytes && message.received_at() <= heap_.front().at)
    return;
  // A store does not remember the QoS of a removal.
  const Qos qos = message.payload().empty() ? Qos::kAtLeastOnce : message.qos();
  heap_.push_back({std::string(message.topic()), message.received_at(), qos});
  bytes_ += BytesOf(heap_.back());
  std::push_heap(heap_.begin(), heap_.end(), IsNewer);
  while (bytes_ - BytesOf(heap_.front()) >= RetainedStore::kLastWritesBytes) {
    bytes_ -= BytesOf(heap_.front());
    std::pop_heap(heap_.begin(), heap_.end(), IsNewer);
    heap_.pop_back();
  }
}

std::vector<RetainedWrite> LastWrites::Take() {
  std::sort(heap_.rbegin(), heap_.rend(), IsNewer);
  bytes_ = 0;
  return std::exchange(heap_, {});
}

}  // namespace skein::storage

#include "broker/session/last_seen.h"

#include <algorithm>
#include <cstring>
#include <numeric>

#include "broker/base/check.h"

namespace skein::session {
namespace {

constexpr std::array kLastSeenTexts = {&LastSeen::address, &LastSeen::listener, &LastSeen::reason,
                                       &LastSeen::detail};

// The texts follow it.
struct PackedHead {
  TimeMs connected_at;
  TimeMs at;
  TimeMs disconnected_at;
  uint32_t node;
  std::array<uint8_t, kLastSeenTexts.size()> sizes;

  size_t total_bytes() const { return std::accumulate(sizes.begin(), sizes.end(), sizeof *this); }
};

PackedHead ReadPackedHead(const char* bytes) {
  SKEIN_CHECK(bytes != nullptr);
  PackedHead head{};
  std::memcpy(&head, bytes, sizeof head);
  return head;
}

}  // namespace

void LastSeen::MarkNodeLost(TimeMs noticed_at) {
  disconnected_at = noticed_at;
  reason = kNodeLost;
  detail.clear();
}

PackedLastSeen::PackedLastSeen(const View& seen) {
  PackedHead head{seen.connected_at, seen.at, seen.disconnected_at, seen.node, {}};
  for (size_t i = 0; i < seen.texts.size(); ++i)
    head.sizes[i] = static_cast<uint8_t>(std::min(seen.texts[i].size(), LastSeen::kMaxTextBytes));
  bytes_ = std::make_unique_for_overwrite<char[]>(head.total_bytes());
  std::memcpy(bytes_.get(), &head, sizeof head);
  char* out = bytes_.get() + sizeof head;
  for (size_t i = 0; i < seen.texts.size(); ++i)
    out = std::copy_n(seen.texts[i].data(), head.sizes[i], out);
}

PackedLastSeen::PackedLastSeen(const LastSeen& seen)
    : PackedLastSeen(View{seen.connected_at,
                          seen.at,
                          seen.disconnected_at,
                          seen.node,
                          {seen.address, seen.listener, seen.reason, seen.detail}}) {}

PackedLastSeen::PackedLastSeen(const PackedLastSeen& other) {
  if (other.empty()) return;
  bytes_ = std::make_unique<char[]>(other.size());
  std::memcpy(bytes_.get(), other.bytes_.get(), other.size());
}

LastSeen PackedLastSeen::Unpack() const {
  const PackedHead head = ReadPackedHead(bytes_.get());
  LastSeen seen{head.connected_at, head.at, head.disconnected_at, head.node};
  const char* in = bytes_.get() + sizeof head;
  for (size_t i = 0; i < kLastSeenTexts.size(); ++i) {
    (seen.*kLastSeenTexts[i]).assign(in, head.sizes[i]);
    in += head.sizes[i];
  }
  return seen;
}

std::string_view PackedLastSeen::address() const {
  if (empty()) return {};
  return {bytes_.get() + sizeof(PackedHead), ReadPackedHead(bytes_.get()).sizes[0]};
}

TimeMs PackedLastSeen::disconnected_at() const {
  return empty() ? 0 : ReadPackedHead(bytes_.get()).disconnected_at;
}

bool PackedLastSeen::EndedBy(std::string_view reason, TimeMs since) const {
  return !empty() && disconnected_at() >= since && Unpack().reason == reason;
}

size_t PackedLastSeen::size() const {
  return ReadPackedHead(bytes_.get()).total_bytes();
}

}  // namespace skein::session

// When and where a client was last connected, and why that connection ended.
//
// Purpose: what operators are told about an offline client. A durable session has it in its
// records, so it survives restarts and failovers (docs/adr/0034). Thread: values. Limits: each text
// is cut at kMaxTextBytes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/base/types.h"

namespace skein::session {

// Reasons beside kEndReasonNames.
inline constexpr std::string_view kNodeLost = "node_lost";
inline constexpr std::string_view kReasonUnknown = "unknown";

struct LastSeen {
  static constexpr size_t kMaxTextBytes = 255;
  static constexpr uint32_t kUnknownNode = UINT32_MAX;

  // Times are 0 where they are not known.
  TimeMs connected_at = 0;
  TimeMs at = 0;  // of the last packet that is known
  TimeMs disconnected_at = 0;
  uint32_t node = kUnknownNode;  // the number of the node that the client was connected to
  std::string address = {};
  std::string listener = {};
  std::string reason = {};  // empty while the client is connected
  std::string detail = {};

  // The connection ended with its node, some time before `noticed_at`.
  void MarkNodeLost(TimeMs noticed_at);

  bool operator==(const LastSeen&) const = default;
};

// A LastSeen in one allocation of about 80 bytes: a node keeps one for each offline client.
class PackedLastSeen {
 public:
  PackedLastSeen() = default;
  // A LastSeen that does not own its texts.
  struct View {
    TimeMs connected_at = 0;
    TimeMs at = 0;
    TimeMs disconnected_at = 0;
    uint32_t node = LastSeen::kUnknownNode;
    std::array<std::string_view, 4> texts;  // address, listener, reason, detail
  };
  explicit PackedLastSeen(const View& seen);
  explicit PackedLastSeen(const LastSeen& seen);
  PackedLastSeen(const PackedLastSeen& other);
  PackedLastSeen& operator=(const PackedLastSeen& other) { return *this = PackedLastSeen(other); }
  PackedLastSeen(PackedLastSeen&&) noexcept = default;
  PackedLastSeen& operator=(PackedLastSeen&&) noexcept = default;
  ~PackedLastSeen() = default;

  bool empty() const { return bytes_ == nullptr; }
  std::string_view address() const;  // empty if it is not known
  TimeMs disconnected_at() const;    // 0 if it is not known
  // Returns true if the connection has ended for that reason, at `since` or later.
  bool EndedBy(std::string_view reason, TimeMs since) const;
  // Both need !empty().
  LastSeen Unpack() const;
  size_t size() const;

 private:
  std::unique_ptr<char[]> bytes_;
};

}  // namespace skein::session

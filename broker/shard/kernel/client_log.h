// Log lines that clients can cause.
//
// Purpose: whatever clients do, the log stays readable and its disk free, and no client's lines
// take the place of another's. Each kind of line has kLinesASecond for whoever comes first. Beyond
// that a reserve serves the clients that have said little in this second. Owner and thread:
// Env, confined to the shard. Limits: the constants below, for each kind and second. Other
// lines are counted, and a line in a later second says how many they were.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/base/log.h"
#include "broker/base/types.h"

namespace skein::shard {

class ClientLog {
 public:
  static constexpr uint32_t kLinesASecond = 50;
  static constexpr uint32_t kReserveLines = 1'000;
  // Of the reserve, for one user at one address: it can take as many client ids as it likes. Half
  // of both bounds is kept for clients' first lines.
  static constexpr uint32_t kOriginLines = 200;
  // A client that has had so many lines gets none of the reserve.
  static constexpr uint32_t kClientLines = 10;

  enum class Kind : uint8_t {
    kStranger,  // a connection that ended before it had said who it is
    kLogin,     // a CONNECT that was refused
    kClosed,    // a client that was disconnected
    kPublish,   // a PUBLISH that was refused, for whatever reason
    kQueue,     // a queue that drops or refuses
    kDenied,    // what a client asked for and the access rules deny
    kWithheld,  // what a client had and the access rules deny now
  };
  // Who causes a line. What is not known is empty.
  struct Source {
    std::string_view address;
    std::string_view user_name;
    std::string_view client_id;
  };

  explicit ClientLog(Logger* log) : log_(log) {}

  // Whether one more line may be written. Asked only for a level that is enabled.
  bool Admits(Kind kind, const Source& source, TimeMs now);

 private:
  static constexpr size_t kKinds = static_cast<size_t>(Kind::kWithheld) + 1;
  // Of one kind in the current second.
  struct Budget {
    uint32_t lines = 0;
    uint64_t suppressed = 0;
    // Lines by the hash of a client, and those of the reserve by the hash of an origin.
    absl::flat_hash_map<size_t, uint32_t> clients;
    absl::flat_hash_map<size_t, uint32_t> origins;
  };

  static bool Take(const Source& source, Budget* budget);
  void BeginSecond(TimeMs now);
  Budget& Of(Kind kind) { return budgets_[static_cast<size_t>(kind)]; }

  Logger* const log_;
  TimeMs second_ = 0;
  std::array<Budget, kKinds> budgets_;
};

}  // namespace skein::shard

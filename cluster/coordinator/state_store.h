// The port to the place where the cluster agrees.
//
// Purpose: one text, changed by compare-and-swap: whatever can do that can coordinate a cluster.
// Texts never repeat, so a change that was asked for long ago fails. Thread: one at a time, but for
// Cancel(); each call waits for its answer, some seconds at most. Errors: Unavailable and the like
// when it does not answer; then nobody knows whether a Swap() was carried out, or will be.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::cluster {

// Trying again does not mend it.
inline bool IsFinal(const absl::Status& status) {
  return absl::IsFailedPrecondition(status) || absl::IsUnimplemented(status) ||
         absl::IsDataLoss(status) || absl::IsResourceExhausted(status);
}

// Cluster state 1 was many keys of etcd, see cluster/upgrade/state1.h.
struct State1Keys {
  std::map<std::string, std::string> values;  // by the rest of the key
  int64_t revision = 0;                       // of all of etcd; 1: no key was ever written
  bool denied = false;                        // the user may only read the key of the present state
};

class StateStore {
 public:
  virtual ~StateStore() = default;

  // The newest text, as nobody has changed it since this call; empty: there is none yet.
  virtual absl::StatusOr<std::string> Read() = 0;
  // Replaces `seen`. Aborted: it is another one.
  virtual absl::Status Swap(const std::string& seen, const std::string& text) = 0;
  // None in a store that state 1 was never kept in.
  virtual absl::StatusOr<State1Keys> ReadState1() { return State1Keys(); }
  // Writes the first text in place of these keys, so that nodes that know only state 1 can neither
  // go on nor start. Aborted: there is a text, or a key was written since.
  virtual absl::Status ReplaceState1(const State1Keys& /*seen*/, const std::string& text) {
    return Swap("", text);
  }
  // Ends the call under way, and all later ones. Any thread.
  virtual void Cancel() = 0;
};

}  // namespace skein::cluster

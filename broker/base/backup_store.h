// The port through which a store takes part in a backup of the whole cluster.
//
// Purpose: a message can move from one node's disk to another's, so all stores are copied as of one
// moment: each pauses its commits, and none resumes before all have paused (docs/adr/0053). `id`
// names one attempt. Thread: any. Limits: one backup at a time. Errors: Unavailable for an attempt
// that has ended or was replaced.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein {

// A store that is not told to resume within this time resumes by itself, and discards its copy.
inline constexpr int kBackupPauseMs = 2'000;

// The methods of BackupStore.
enum class BackupStep : uint8_t { kPrepare, kPause, kResume, kFinish, kAbort };

class BackupStore {
 public:
  struct Copy {
    std::string path;
    uint64_t bytes = 0;
  };

  virtual ~BackupStore() = default;

  // Notes where the copy goes. Replaces an attempt that has not paused. AlreadyExists.
  virtual absl::Status Prepare(uint64_t id, const std::string& path) = 0;
  // Returns when the store commits nothing more, and has begun its copy.
  virtual absl::Status Pause(uint64_t id) = 0;
  // Lets the store commit again once it has its copy. Fails if the pause has ended already.
  virtual absl::Status Resume(uint64_t id) = 0;
  // Waits some seconds for the copy. A copy that takes longer is completed all the same.
  virtual absl::StatusOr<Copy> Finish(uint64_t id) = 0;
  // Ends the pause and removes the copy, after whichever step.
  virtual void Abort(uint64_t id) = 0;
};

}  // namespace skein

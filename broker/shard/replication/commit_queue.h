// How far a shard's records are durable when their partitions have different copies.
//
// Purpose: one commit has a frame for each of several partitions, and each frame becomes complete
// in its own time. Acknowledgements know one number: it passes a commit when all of its frames are
// complete, and those of all commits before it. Thread: confined to its user; no I/O. Limits: the
// commits under way, which Limits::max_waiting_records bounds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "broker/session/store.h"

namespace skein::replication {

class CommitQueue {
 public:
  struct FrameId {
    session::PartitionId partition = 0;
    uint64_t sequence = 0;
  };

  // The records behind `before`, up to `last`, are in these frames.
  void Add(session::Lsn before, session::Lsn last, std::vector<FrameId> frames) {
    commits_.push_back({before, last, std::move(frames)});
  }

  // All records up to `lsn` are on this disk. Calls visit(FrameId) once for each of their frames.
  template <class Visit>
  void OnSynced(session::Lsn lsn, const Visit& visit) {
    synced_ = lsn;
    for (; on_disk_ < commits_.size() && commits_[on_disk_].last <= lsn; ++on_disk_) {
      for (const FrameId& frame : commits_[on_disk_].frames)
        visit(frame);
    }
  }

  // Returns the last record that is on every disk where it has to be.
  template <class IsComplete>
  session::Lsn Release(const IsComplete& is_complete) {
    for (; on_disk_ > 0; --on_disk_, commits_.pop_front()) {
      std::erase_if(commits_.front().frames, is_complete);
      if (!commits_.front().frames.empty()) break;
    }
    return commits_.empty() ? synced_ : std::min(synced_, commits_.front().before);
  }

  // The partition has left with all its frames complete; its log may be replaced from now on.
  void Forget(session::PartitionId partition) {
    for (Commit& commit : commits_)
      std::erase_if(commit.frames,
                    [&](const FrameId& frame) { return frame.partition == partition; });
  }

 private:
  struct Commit {
    session::Lsn before = {};
    session::Lsn last = {};
    std::vector<FrameId> frames;
  };

  std::deque<Commit> commits_;
  size_t on_disk_ = 0;  // so many of them are synced here
  session::Lsn synced_ = {};
};

}  // namespace skein::replication

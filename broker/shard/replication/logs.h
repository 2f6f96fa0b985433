// The port to the logs of partitions that are kept on several nodes.
//
// Purpose: the other side of session::SessionStore, for who sends these logs to other nodes and
// stores theirs. The store makes frames of what the shard appends, and hands them out while it
// writes them. A frame changes the state only when it is said to be complete; so what has to be cut
// from a log was never applied. Thread: one instance a shard, confined to it; the store wakes it.
// Limits: frames that are not complete stay in memory. Errors: as SessionStore.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/session/store.h"
#include "broker/shard/replication/replica.h"

namespace skein::replication {

class Payloads;

// A frame of a partition's log.
struct LogFrame {
  session::PartitionId partition = 0;
  uint64_t sequence = 0;
  uint64_t chain = 0;                        // hash over it and all before
  uint64_t before = 0;                       // that of the frame before; 0: there is none
  std::shared_ptr<const std::string> bytes;  // as the log has it; they also say what was complete
  std::shared_ptr<const void> payloads{};    // holds those that it names; null: it names none
};

// What is written at once of the shard's records, as far as it is in such logs.
struct Written {
  session::Lsn before = {};  // the last record that is not in it
  session::Lsn last = {};    // durable on this disk: so are the frames
  std::vector<LogFrame> frames;
};

// A partition as a start finds it.
struct FoundLog {
  Kept kept;
  LogEnd end;
  std::vector<LogFrame> tail;  // behind end.complete
};

// Of the state that follows from a log, for a node that lacks the log's beginning.
struct StateRead {
  session::PartitionId partition = 0;
  session::Lsn after = {};  // all of the shard's records up to here are in it
  std::string from;         // where the part before ended; empty: the first one, of a new moment
  uint64_t bytes = uint64_t{256} << 10;  // no entry follows the one that reaches these
};
struct StatePart {
  session::PartitionId partition = 0;
  bool first = false;
  std::string bytes;
  std::string next;  // where the next one begins; empty: this is the last one, and it is the state
                     // after the frame `sequence`, with the chain hash `chain`
  uint64_t sequence = 0;
  uint64_t chain = 0;
  std::shared_ptr<const void> payloads{};  // of the receiver: holds those that it names
  // Of the receiver: what is there of the partition stays until the last part.
  bool staged = false;
  // Of the receiver: what this part replaces is first saved where an operator finds it.
  bool set_aside = false;

  // With this part all that there was of the partition is gone, its log included.
  bool replaces() const { return staged ? next.empty() : first; }
};

// Of frames that are applied, and were kept: see Logs::KeepFrames().
struct FramesRead {
  session::PartitionId partition = 0;
  uint64_t after = 0;  // the frame before the first one
  uint64_t chain = 0;  // of that frame
  uint64_t last = 0;
  uint64_t bytes = 0;  // no frame follows the one that reaches these
};
using StoredFrames = std::vector<LogFrame>;  // they hold no payloads

class Logs {
 public:
  virtual ~Logs() = default;

  // Null: frames have their payloads in them.
  virtual Payloads* payloads() { return nullptr; }

  // Before anything is appended to the partition, once.
  virtual FoundLog Find(session::PartitionId partition) = 0;
  // Appends what is being written since the last call.
  virtual void TakeWritten(std::vector<Written>* written) = 0;

  // All frames of the partition up to this one may be applied.
  virtual void SetComplete(session::PartitionId partition, uint64_t sequence) = 0;
  // The frames of all records up to this one are complete.
  virtual void SetDurable(session::Lsn lsn) = 0;

  // Each is a record like those of sessions, with a number of its own: durable when that is.
  virtual session::Lsn Keep(session::PartitionId partition, const Kept& kept) = 0;
  // What the log has from frame.sequence on is cut.
  virtual session::Lsn Append(const LogFrame& frame) = 0;
  // The bytes are what the chain hashes say.
  virtual bool Fits(const LogFrame& frame) const = 0;

  // A part comes by TakeState(), any time later; one partition at a time.
  virtual void ReadState(const StateRead& request) = 0;
  virtual void TakeState(std::vector<StatePart>* parts) = 0;
  // While it is set, frames that are applied from now on stay on the disk. It ends with the
  // process.
  virtual void KeepFrames(session::PartitionId partition, bool keep) = 0;
  // They come by TakeFrames(), any time later. They end early where the log was replaced meanwhile.
  virtual void ReadFrames(const FramesRead& request) = 0;
  virtual void TakeFrames(std::vector<StoredFrames>* answers) = 0;
  // A first part ends a staged snapshot that is not whole.
  virtual session::Lsn WriteState(const StatePart& part) = 0;
  // The last part of a staged snapshot is durable, but the partition's sessions cannot be read yet.
  virtual bool IsInstalling(session::PartitionId partition) = 0;
};

}  // namespace skein::replication

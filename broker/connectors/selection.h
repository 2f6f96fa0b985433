// Applies a Rule to a connector's queue, for Sink and Republisher.
//
// Purpose: a message is acknowledged when all its rows are finished. If a row fails, the message
// itself becomes the dead letter, so a replay runs the current statement. Thread: the connector's.
// Limits: messages wait unevaluated while the unfinished rows have kMaxHeldBytes.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "broker/connectors/local_sessions.h"
#include "broker/connectors/rule.h"

namespace skein::connectors {

// What the rows of one message share.
struct RowSource {
  Delivery original;
  size_t unfinished = 0;
  std::string summary = {};  // for traces
  std::string failure = {};  // of the first row that failed
  bool noted = false;        // see LocalSessions::NoteUnknownFields()
};

class Selection {
 public:
  Selection(const Spec& spec, LocalSessions* local) : spec_(spec), local_(*local), rule_(spec) {}

  void Add(Delivery delivery);
  // True if TakeRows() would evaluate a message.
  bool HasWork(TimeMs now) const;
  // Evaluates a slice of the messages that are due. Each row needs a call of Finish().
  Batch TakeRows(TimeMs now);
  // failure: empty if the row needs no dead letter.
  void Finish(const Delivery& row, std::string_view failure = {});

  uint64_t CountWaitingQos0() const;
  // When the first waiting message is due; kNever if none waits.
  TimeMs due_at() const;

 private:
  static constexpr int kSlice = 64;  // messages between two turns of the connector's event loop
  static constexpr size_t kRowOverheadBytes = 256;

  void Evaluate(Delivery delivery, TimeMs now, Batch* rows);
  void Bury(const Delivery& delivery, std::string_view why);
  void Acknowledge(const Delivery& delivery, std::string_view summary);

  const Spec& spec_;
  LocalSessions& local_;
  Rule rule_;
  std::deque<Delivery> waiting_;
  size_t message_bytes_ = 0;  // until they are acknowledged
  size_t row_bytes_ = 0;
};

}  // namespace skein::connectors

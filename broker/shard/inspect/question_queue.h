// Questions that wait for a shard.
//
// Purpose: takes questions from any thread and has the shard answer them, one slice a turn, the
// first that can go on. Thread: Add() may be called on any, Run() on the shard's. Limits:
// Question::kMaxQuestions.
#pragma once

#include <atomic>
#include <deque>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/shard/inspect/question.h"

namespace skein::shard::inspect {

class QuestionQueue {
 public:
  // False: too many wait already.
  bool Add(std::shared_ptr<Question> question);
  // One slice. True: there is more to do.
  bool Run(Core* core) { return waiting_.load(std::memory_order_acquire) && RunFirst(core); }

 private:
  bool RunFirst(Core* core);

  Mutex mutex_;
  std::deque<std::shared_ptr<Question>> questions_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> waiting_{false};  // there are some
};

}  // namespace skein::shard::inspect

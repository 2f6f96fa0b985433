#include "broker/shard/inspect/question_queue.h"

#include <algorithm>
#include <utility>

namespace skein::shard::inspect {

Question::Left Question::Answer(Core* core) {
  if (abandoned_.load(std::memory_order_relaxed)) return Left::kNothing;
  const Left left = order_(core);
  if (left == Left::kNothing) done_.release();
  return left;
}

bool QuestionQueue::Add(std::shared_ptr<Question> question) {
  MutexLock lock(mutex_);
  if (questions_.size() >= Question::kMaxQuestions) return false;
  questions_.push_back(std::move(question));
  waiting_.store(true, std::memory_order_release);
  return true;
}

// Those that wait for something are looked at each turn.
bool QuestionQueue::RunFirst(Core* core) {
  size_t unseen = SIZE_MAX;
  while (unseen > 0) {
    std::shared_ptr<Question> first;
    {
      MutexLock lock(mutex_);
      unseen = std::min(unseen, questions_.size());
      first = questions_.front();
    }
    --unseen;
    const Question::Left left = first->Answer(core);
    if (left == Question::Left::kMore) return true;
    MutexLock lock(mutex_);
    questions_.pop_front();
    if (left == Question::Left::kWaits) questions_.push_back(std::move(first));
    waiting_.store(!questions_.empty(), std::memory_order_release);
    if (left == Question::Left::kNothing) return !questions_.empty();
  }
  return false;
}

}  // namespace skein::shard::inspect

// Answers what peers ask.
//
// Purpose: takes questions from gRPC's threads, which must not wait, to threads that may: an answer
// needs the shards. Owner: PeerNet. Thread: Take() and Stop() on any. Life: from construction to
// Stop(). Limits: kThreads at a time, kWaiting wait for one; more are refused, and their askers
// take the node for silent. Questions and answers that are too large are refused, too.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "broker/admin/http/http.h"
#include "cluster/link/stream.h"

namespace skein::cluster {

class QuestionDesk {
 public:
  static constexpr size_t kThreads = 2;
  static constexpr size_t kWaiting = 32;
  static constexpr size_t kMostQuestionBytes = 8u << 20;

  // An empty handler answers nothing.
  explicit QuestionDesk(admin::Handler handler, size_t most_answer_bytes = kMostAnswerBytes);
  ~QuestionDesk() { Stop(); }

  void Take(AskedQuestion asked);

  // Refuses what waits; returns when what is under way has been answered.
  void Stop();

 private:
  void Run();
  // Empty: asked.answer is it.
  std::string Answer(const AskedQuestion& asked);

  const admin::Handler handler_;
  const size_t most_answer_bytes_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<AskedQuestion> waiting_;
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

// A request as it goes over the wire, and back.
v1::Question ToQuestion(const admin::Request& request);
admin::Request ToRequest(const std::string& node, const v1::Question& question);

}  // namespace skein::cluster

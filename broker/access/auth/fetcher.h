// HTTP requests that nobody waits for.
//
// Purpose: asks web servers on one thread of its own, with connections that are kept, for the HTTP
// back end and for key sets. Owner: cmd/. Thread: Send() on any; `done` is called once, on any
// thread, unless Stop() comes first. Limits: kMaxInFlight requests under way, kMaxWaiting behind
// them, where sources take turns and the one with the most loses what is too much (turn_queue.h);
// an answer's size and time as the request says, waiting included. Redirects are not followed,
// certificates always verified.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "broker/access/auth/turn_queue.h"
#include "broker/base/pem_texts.h"

namespace skein::auth {

struct FetchRequest {
  std::string url;
  std::string body;  // empty: GET, else POST
  std::vector<std::string> headers;
  std::shared_ptr<const PemTexts> tls;  // null: the system's authorities, no client certificate
  int64_t timeout_ms = 5'000;
  size_t max_bytes = 64 * 1024;  // of the answer
  Turn turn;
  bool use_proxy = false;  // that of the environment
};

struct FetchAnswer {
  int status = 0;  // 0: there was no answer
  std::string content_type;
  std::string body;
  std::string error;         // for people, when there was no answer
  bool crowded_out = false;  // nobody was asked, since too many others wait
};

class Fetcher {
 public:
  // Not many more than one server gets at once: what waits in libcurl waits without turns.
  static constexpr size_t kMaxInFlight = 64;
  static constexpr size_t kMaxWaiting = 1'000;

  using Done = std::function<void(FetchAnswer)>;

  explicit Fetcher(size_t max_waiting = kMaxWaiting);
  ~Fetcher();
  Fetcher(const Fetcher&) = delete;

  void Send(FetchRequest request, Done done);
  // Gives up what is under way. Nothing is called after it.
  void Stop();

 private:
  struct Transfer;
  struct Loop;
  void Run();

  std::unique_ptr<Loop> loop_;
  std::mutex mutex_;  // guards waiting_ and stopping_
  TurnQueue<std::unique_ptr<Transfer>> waiting_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace skein::auth

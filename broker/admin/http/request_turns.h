// Which request of the admin API gets a thread next.
//
// Purpose: parties take turns, each with its oldest request, so a busy one waits for itself.
// Customers have threads of their own, and a tenant uses one of them at a time. Writers take at
// most half of the other threads. Owner and thread: HttpServer's. Limits: the server bounds the
// requests. Customers and writers wait for up to kPatienceMs.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <vector>

#include "broker/admin/http/http.h"
#include "broker/base/types.h"

namespace skein::admin {

class RequestTurns {
 public:
  static constexpr int kCustomerThreads = 4;
  static constexpr int kOtherThreads = 8;
  static constexpr int kWriterThreads = kOtherThreads / 2;
  static constexpr TimeMs kPatienceMs = 15'000;

  void Add(const Party& party, uint64_t request, TimeMs now);
  // Returns a request that may run now. OnDone() must follow when it has run.
  std::optional<uint64_t> Next();
  void OnDone(const Party& party);

  // Returns false if the request does not wait.
  bool Remove(uint64_t request);
  // Removes the requests that have waited for too long.
  std::vector<uint64_t> RemoveOverdue(TimeMs now);

 private:
  struct Waiting {
    uint64_t request = 0;
    TimeMs since = 0;
  };
  struct Line {
    Party party;
    std::deque<Waiting> waiting = {};
    int running = 0;
  };

  bool MayRun(const Line& line) const;
  void RemoveIdleLines();

  std::list<Line> lines_;  // whose turn is next comes first
};

}  // namespace skein::admin

// The HTTP listener of the admin API.
//
// Purpose: takes requests from sockets, asks a judge about their heads, and writes answers. Owner:
// cmd/. Thread: one accepts, reads, judges and writes, without waiting for anybody, so that probes
// are answered whatever others do; kThreads carry out what takes its time. Nothing of it touches a
// shard's thread. Life: Listen() once, Stop() once. Limits: a connection has one request
// (http_text.h, http_connection.h). There are kConnections; a newcomer displaces one that waits
// for its client: of strangers before others, from the address that has most, the oldest. kJobs
// requests are carried out or wait for it, kStrangersJobs of callers who have not shown who they
// are: others get 503. Customers do not count there: they have kCustomerRequests, of which one
// tenant has at most kTenantRequests. Errors: Listen() says why an address cannot be had.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "broker/access/auth/worker_pool.h"
#include "broker/admin/http/http.h"
#include "broker/admin/http/http_connection.h"
#include "broker/admin/http/request_turns.h"
#include "broker/base/address_range.h"
#include "broker/base/mutex.h"
#include "broker/net/clock.h"
#include "broker/net/event_loop.h"
#include "broker/net/listener.h"
#include "broker/net/tls_context.h"

namespace skein::admin {

class HttpServer {
 public:
  static constexpr int kThreads = RequestTurns::kOtherThreads + RequestTurns::kCustomerThreads;
  static constexpr size_t kConnections = 256;
  static constexpr size_t kJobs = 64;
  static constexpr size_t kStrangersJobs = 4;
  // Requests that are being read, carried out or answered, or that wait for their turn.
  static constexpr size_t kCustomerRequests = kConnections / 2;
  static constexpr size_t kTenantRequests = 32;
  static constexpr size_t kTenantBodyBytes = 8 << 20;  // of those requests together

  struct Figures {
    std::map<int, uint64_t> answers;  // by status
    uint64_t displaced = 0;           // connections closed for newcomers
    uint64_t overdue = 0;             // connections closed since their time was over
  };

  // now: the clock by which connections become overdue.
  explicit HttpServer(Judge judge, std::function<TimeMs()> now = std::bind_front(&net::Clock::Now,
                                                                                 net::Clock()));
  ~HttpServer();

  // Whose X-Forwarded-For counts. Before Listen().
  void SetProxies(std::vector<AddressRange> proxies) { proxies_ = std::move(proxies); }
  // Requests are also answered below this path, such as "/mq". Before Listen().
  void SetBasePath(std::string path);
  // For connections from now on; null: plain HTTP. Any thread.
  void SetTls(std::shared_ptr<const net::TlsContext> tls) { tls_.Set(std::move(tls)); }

  // Listens and serves; the error is what the system says. Returns the port, which the system picks
  // for 0.
  absl::StatusOr<uint16_t> Listen(const net::Endpoint& endpoint);

  // Breaks off what is under way. No call of the judge or a handler after it.
  void Stop();

  // Any thread.
  Figures figures() const;

 private:
  struct Client {
    HttpConnection connection;
    Request request;
    Handler handle;
    Party party = {};
    bool running = false;   // on a worker's thread
    size_t body_bytes = 0;  // that it has announced
  };
  using Clients = absl::flat_hash_map<uint64_t, std::unique_ptr<Client>>;

  void Run();
  void Accept();
  void Add(net::AcceptResult accepted);
  // Closes the connection that is missed least.
  void Displace();
  // As far as the connection goes without waiting.
  void Advance(uint64_t id);
  void JudgeHead(std::string_view text, Client* client);
  void ReadBody(uint64_t id, Client* client);
  bool HasRoomForBody(const Party& party, size_t bytes) const;
  // If customers have all their requests, the tenant with the most loses its newest one.
  bool MakeRoomFor(const Party& customer);
  void Post(uint64_t id, Client* client);
  void RunWaiting();
  // For a request that `turns_` has given up.
  void RefuseWaiting(uint64_t id);
  // On a worker's thread.
  void Finish(uint64_t id, Response response);
  void Answer(Response response, Client* client);
  void TakeAnswers();
  void CloseOverdue();
  void Close(uint64_t id);

  const Judge judge_;
  std::vector<AddressRange> proxies_;
  std::string base_path_;
  const std::function<TimeMs()> now_;
  std::optional<net::Listener> listener_;
  std::unique_ptr<net::EventLoop> loop_;
  std::atomic<bool> stopping_{false};
  // The loop's thread only.
  Clients clients_;
  RequestTurns turns_;
  uint64_t next_id_ = 1;
  bool exhausted_ = false;  // there are no descriptors: the listener is not watched for a moment

  mutable Mutex mutex_;
  Guarded<std::shared_ptr<const net::TlsContext>> tls_;
  std::vector<std::pair<uint64_t, Response>> done_ ABSL_GUARDED_BY(mutex_);
  Figures figures_ ABSL_GUARDED_BY(mutex_);

  std::unique_ptr<auth::WorkerPool> workers_;
  std::thread thread_;
};

}  // namespace skein::admin

// A web server that is asked about a client's right to a topic: the `acl_url` of an authenticator.
//
// Purpose: makes the requests, and reads the answers (docs/web-server.md). A failure is
// no denial. Thread: Ask() on any shard; answers come on the fetcher's thread. Limits: the fetcher
// is not that of logins, and tenants and users take turns in it, so invented topics delay no login.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "broker/access/auth/http_dialect.h"
#include "broker/access/auth/topic_authority.h"
#include "broker/base/clocks.h"
#include "broker/base/log.h"

namespace skein::auth {

// Must be owned by a shared_ptr: an open request keeps the object alive.
class HttpAuthority final : public TopicAuthority,
                            public std::enable_shared_from_this<HttpAuthority> {
 public:
  // For its fetcher. After a hand-over, all clients of a partition ask at once.
  static constexpr size_t kMaxWaiting = 20'000;

  struct Options {
    FetchRequest request;  // without a body
    HttpDialect dialect;
    TimeMs cache_ms = 0;
  };

  HttpAuthority(Options options, std::shared_ptr<Fetcher> fetcher, Logger* log, Clocks clocks)
      : options_(std::move(options)),
        fetcher_(std::move(fetcher)),
        log_(log),
        clocks_(std::move(clocks)) {}

  void Ask(const Principal& client, const TopicQuestion& question, const Waiter& waiter,
           Done done) override;

 private:
  void AskGoAuth(FetchRequest request, nlohmann::json fields, const TopicQuestion& question,
                 Done done);
  void Post(FetchRequest request, const nlohmann::json& fields, Done done);
  void Warn(const FetchAnswer& failure);

  const Options options_;
  const std::shared_ptr<Fetcher> fetcher_;
  Logger* const log_;
  const Clocks clocks_;
  std::atomic<TimeMs> next_warning_ = 0;
};

}  // namespace skein::auth

// A web server that decides about clients.
//
// Purpose: asks a URL with what CONNECT says, as JSON:
//   {"username", "password", "clientid", "peerhost", "listener", "proto_ver", "cert_common_name",
//    "cert_subject"}
// and takes its answer: status 200 with {"result": "allow"|"deny"|"ignore", "is_superuser",
// "client_id", "expire_at" (expiry.h), "acl" (claim_rules.h)}; 204 allows; 4xx denies,
// but for 408 and 429. Everything else, no answer in time among it, is no decision: the client is
// refused with 0x88. When there is too much of that, the back end is asked about kProbeUser, whom
// nobody need know; if that fails, too, no client is asked about for a while (breaker.h). Clients
// that give neither user name nor password are passed on. Thread: Begin() on any shard; answers
// come on the fetcher's thread. Limits: those of the fetcher; kCached answers; clients whose names
// are longer than kMaxNameBytes, or whose password is longer than kMaxPasswordBytes, are denied
// unasked.
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "broker/access/auth/answer_cache.h"
#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/breaker.h"
#include "broker/access/auth/fetcher.h"
#include "broker/access/auth/http_dialect.h"
#include "broker/access/auth/login_watch.h"
#include "broker/base/clocks.h"
#include "broker/base/log.h"

namespace skein::auth {

struct HttpBackendOptions {
  std::string url;
  std::vector<std::string> headers;
  std::shared_ptr<const PemTexts> tls;  // null: the system's authorities, no client certificate
  TimeMs timeout_ms = 5'000;
  TimeMs cache_allowed_ms = 0;  // how long an answer is remembered; 0: not at all
  TimeMs cache_denied_ms = 0;
  uint64_t cache_bytes = kUnlimitedCache;
  uint32_t breaker_failures = 5;  // within breaker_pause_ms, see breaker.h
  TimeMs breaker_pause_ms = 10'000;
  bool read_tenant =
      false;          // servers written for older releases may have such a field of their own
  Watching watching;  // a recheck repeats the request, with "recheck": true
  HttpDialect dialect;

  FetchRequest RequestTo(std::string address, std::string body = {}) const;
};

// Must be owned by a shared_ptr: an open request keeps the object alive.
class HttpBackend final : public Authenticator,
                          public LoginSource,
                          public std::enable_shared_from_this<HttpBackend> {
 public:
  static constexpr size_t kCached = 100'000;
  static constexpr size_t kMaxNameBytes = 1'024;
  static constexpr size_t kMaxPasswordBytes = 16 * 1'024;
  static constexpr std::string_view kProbeUser = "skeinmqd-probe";

  // log: hears when the circuit opens; may be null.
  HttpBackend(HttpBackendOptions options, std::shared_ptr<Fetcher> fetcher, Logger* log,
              Clocks clocks);

  Decision Begin(const ConnectRequest& request, const Done& done,
                 std::unique_ptr<Exchange>* exchange) override;
  size_t largest_batch() const override { return ServerPace::kMaxInFlight / 2; }
  Answers AskAgain(std::span<const std::string> questions, Patience patience) override;

 private:
  FetchRequest Question(std::string body) const {
    return options_.RequestTo(options_.url, std::move(body));
  }
  // Keeps this object alive until `done` has been called.
  void Send(FetchRequest request, Fetcher::Done done);
  // With a question that no client can spoil.
  void Probe();
  Decision OnAnswer(const FetchAnswer& answer, const std::string& user, const std::string& key);
  // Turns the fingerprint, which OnAnswer() has left in Grant::proof, into a watched login.
  Decision Watch(Decision decision, std::string body, TimeMs asked_at) const;
  absl::StatusOr<Granted> OnRecheck(const FetchAnswer& answer, const std::string& body);
  std::optional<Decision> Remembered(const std::string& key);

  const HttpBackendOptions options_;
  const std::shared_ptr<Fetcher> fetcher_;
  Logger* const log_;
  const Clocks clocks_;
  Breaker breaker_;
  std::atomic<bool> warned_of_tenant_ = false;
  std::atomic<TimeMs> next_warning_ = 0;                // of superuser_url
  std::atomic<TimeMs> usual_ms_ = options_.timeout_ms;  // the quickest answer of the last recheck
  AnswerCache cache_{kCached, options_.cache_bytes};
};

// What an answer says. `user`: of CONNECT. *failed: it is no decision; the back end may be down.
Decision DecideByAnswer(const FetchAnswer& answer, const std::string& user, bool* failed,
                        bool read_tenant = false);
// The same for the JSON object of an answer. An error names the field that is not understood. It is
// PERMISSION_DENIED for `acl`, which may have a denial that cannot be enforced.
absl::StatusOr<Decision> ReadAnswer(const nlohmann::json& answer, const std::string& user);

// Web servers and tables give a boolean in any type. Returns other values unchanged.
nlohmann::json AsBoolean(const nlohmann::json& value);

// The fields of an answer that go into its Grant, other than expire_at.
inline constexpr std::string_view kGrantFields[] = {"is_superuser", "client_id", "acl", "tenant"};
// Of these fields and `more`. The order of the rules does not count: it can change by itself.
Fingerprint FingerprintOf(const nlohmann::json& answer, std::string more = {});

}  // namespace skein::auth

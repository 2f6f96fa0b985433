// The authenticator of `type: postgres`.
//
// Purpose: each login is one query, and no row is cached. The password is verified in the node's
// hashing pool, so a slow hash holds no connection. Owner: a shared_ptr, which ExternalLogins is
// the last to give up. Thread: Begin() on any shard; queries run on `concurrency` threads of its
// own. Limits: security.worker_queue logins wait, as long as auth::ServerPace says. Errors: while
// the database fails the answer is 0x88, and never the next authenticator.
#pragma once

#include <list>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "broker/access/auth/breaker.h"
#include "broker/access/auth/server_pace.h"
#include "broker/access/tenants/registry.h"
#include "broker/base/clocks.h"
#include "broker/base/log.h"
#include "broker/server/logins/login_query.h"

namespace skein::logins {

// Of failures that repeat for each client, one line in this time is logged.
inline constexpr TimeMs kLogPauseMs = 10'000;

class PostgresLogins final : public auth::Authenticator,
                             public auth::LoginSource,
                             public std::enable_shared_from_this<PostgresLogins> {
 public:
  struct Options {
    config::Authenticator given;
    std::vector<connectors::PostgresSettings> servers;
    bool primary_only = true;
    LoginQuery query;
    auth::PasswordCheck check;
    auth::Watching watching;
    size_t max_waiting = 0;
    Logger* log = nullptr;
    Clocks clocks;
  };

  explicit PostgresLogins(Options options);
  void Stop() { pool_.Stop(); }

  auth::Decision Begin(const auth::ConnectRequest& request, const Done& done,
                       std::unique_ptr<auth::Exchange>* exchange) override;
  std::shared_ptr<const auth::WatchedLogin> WatchAgain(std::string_view own_name,
                                                       const Credential& credential) override;
  size_t largest_batch() const override { return 1'000; }
  // One query. It ends at the first row that fails or takes too long.
  Answers AskAgain(std::span<const std::string> questions, auth::Patience patience) override;
  // Blocks. Returns the answer of POST /api/v1/authentication/{name}/try.
  absl::StatusOr<nlohmann::json> Try(const LoginNames& names, const tenants::Registry& tenants);

 private:
  using Connection = connectors::PostgresConnection;
  using Cells = Connection::Cells;
  struct Attempt;

  // Runs `read` on an idle connection, or on a new one.
  Cells WithConnection(const std::function<Cells(Connection&)>& read);
  absl::Status Connect(Connection& connection);
  Cells ReadBatch(Connection& connection, std::span<const std::string> questions,
                  auth::Patience patience, absl::Status* row_error);
  absl::StatusOr<LoginRow> LookUp(const LoginNames* names);
  auth::ServerPace::Verdict JudgeWait(TimeMs since, TimeMs now);
  auth::Decision Decide(const Attempt& attempt, const Done& done);
  auth::Decision CheckPassword(const Attempt& attempt, LoginRow row, const Done& done);
  void Probe();

  const Options options_;
  auth::Breaker breaker_;
  Guarded<std::optional<auth::PasswordHash>> decoy_;  // the hash that was read last
  std::atomic<size_t> server_ = 0;                    // the one that was reached last
  std::atomic<TimeMs> quiet_until_ = 0;
  Mutex mutex_;
  std::list<Connection> idle_ ABSL_GUARDED_BY(mutex_);
  auth::ServerPace pace_ ABSL_GUARDED_BY(mutex_);
  auth::WorkerPool pool_;
};

}  // namespace skein::logins

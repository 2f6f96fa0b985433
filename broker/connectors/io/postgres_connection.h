// One connection to PostgreSQL, on libpq's non-blocking calls.
//
// Purpose: a transaction is one round trip of unnamed statements, and leaves no state in the
// session, so a pooler may stand in between. Thread: one, which waits; `cancelled` is set by any.
// Limits: each call ends within the timeout and kGraceMs, and within kSliceMs of `cancelled`. Only
// a commit is awaited for as long as the server is alive (docs/adr/0019).
#pragma once

#include <atomic>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/connectors/io/postgres_url.h"
#include "broker/connectors/statement.h"

struct pg_conn;

namespace skein::connectors {

class PostgresConnection {
 public:
  static constexpr int kSliceMs = 100;
  // Extra time in which the server's own timeout error can arrive.
  static constexpr TimeMs kGraceMs = 500;
  // While a commit waits, the server has at least this long to answer a second connection.
  static constexpr TimeMs kSignOfLifeMs = 5'000;
  // A connection of this age is replaced after an ambiguous error, in case a new one does better.
  static constexpr TimeMs kRenewAfterMs = 10'000;

  enum class End : uint8_t { kCommit, kRollback };

  PostgresConnection(TimeMs timeout_ms, const std::atomic<bool>* cancelled)
      : timeout_ms_(timeout_ms), cancelled_(*cancelled) {}

  // Returns the server's IP addresses, or one empty string if its host is a socket directory.
  absl::StatusOr<std::vector<std::string>> Resolve(const PostgresSettings& server);
  Result Open(PostgresSettings server, const std::string& address);
  // Also returns false if the server has closed the idle connection.
  bool IsOpen();
  void Close() { connection_.reset(); }

  // Needs IsOpen(). Closes the connection after any failure that a new connection might fix. With
  // kCommit the result is ok() only when the server has committed, and its synchronous standbys
  // have the rows.
  Result Run(const Statement& statement, const std::string& messages, End end);
  // Any thread: why Run() has not returned, if that is known.
  Result Trouble() const;

  struct Query {
    std::string sql;
    std::vector<std::optional<std::string>> parameters = {};
  };
  // The values of a result, row after row. INVALID_ARGUMENT: a value has caused the error (SQLSTATE
  // class 22). NOT_FOUND: a function has found no row, as with SELECT INTO STRICT. UNAVAILABLE: the
  // connection is lost. FAILED_PRECONDITION: the server's other errors, each after its SQLSTATE.
  using Cells = absl::StatusOr<std::vector<std::string>>;
  // Needs IsOpen(). Runs the queries in one read-only transaction, and returns the last result.
  Cells Read(const std::vector<Query>& queries);
  struct Rows {
    std::vector<std::string> cells;  // of the rows before the error
    absl::Status error;              // as that of Read(), or DEADLINE_EXCEEDED from the server
  };
  // Needs IsOpen(). Like Read(), but the server has only `patience_ms`, and an error leaves the
  // rows before it. So it tells which row has failed.
  Rows ReadUntilError(const Query& query, TimeMs patience_ms);
  // From now on each read asks the server whether it is a standby. If so, it closes the connection
  // and is UNAVAILABLE. What a pooler says at connect time may be of another server, or outdated.
  void RefuseStandbys() { refuses_standbys_ = true; }
  // Needs IsOpen(). Returns the types that the server gives to the parameters, as SQL writes them.
  Cells ParameterTypes(const std::string& sql);

 private:
  using Deadline = std::chrono::steady_clock::time_point;
  using Addresses = absl::StatusOr<std::vector<std::string>>;
  struct Finish {
    void operator()(pg_conn* connection) const;
  };
  struct Answers;

  bool Over(Deadline deadline) const;
  // Returns false if the deadline has passed or the call was cancelled.
  bool AwaitSocket(int events, Deadline deadline) const;
  Answers Transact(const char* sql, const std::string& parameter, End end);
  bool Send(const char* sql, const std::string& parameter, End end);
  bool Send(const Query& query);
  bool BeginRead(TimeMs patience_ms);
  absl::Status FinishRead(bool sent, Answers* answers);
  // False: the connection is lost, or the time is over.
  bool Receive(Deadline deadline, Answers* answers);
  void AwaitCommit(Answers* answers);
  bool IsServerAlive(TimeMs patience_ms) const;
  void CancelOnServer() const;
  Result AwaitStandbys();
  Result NoAnswer() const;

  const TimeMs timeout_ms_;
  const std::atomic<bool>& cancelled_;
  std::unique_ptr<pg_conn, Finish> connection_;
  PostgresSettings server_;  // of the last Open()
  Deadline renew_at_;
  bool refused_by_server_ = false;  // the last Open() failed, but the server answered
  bool refuses_standbys_ = false;
  bool standby_wait_cancelled_ = false;
  std::atomic<bool> awaits_commit_ = false;
  // By host. A lookup that outlasts the timeout is awaited again, so threads do not pile up.
  std::map<std::string, std::future<Addresses>> lookups_;
};

}  // namespace skein::connectors

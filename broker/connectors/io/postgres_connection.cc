#include "broker/connectors/io/postgres_connection.h"

#include <libpq-fe.h>
#include <netdb.h>
#include <poll.h>

#include <optional>
#include <thread>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/deleter.h"

namespace skein::connectors {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;
using PgResult = std::unique_ptr<PGresult, Deleter<PGresult, PQclear>>;

// The server ends a statement that waits for a lock; closing the connection would not.
constexpr const char* kSetTimeout = "SELECT set_config('statement_timeout', $1, true)";
constexpr const char* kHasWritten = "SELECT txid_current_if_assigned() IS NOT NULL";

absl::StatusOr<std::vector<std::string>> LookUpHost(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found))
    return absl::UnavailableError(absl::StrCat("cannot resolve ", host, ": ", gai_strerror(error)));
  std::vector<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    char text[NI_MAXHOST];
    if (getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof text, nullptr, 0,
                    NI_NUMERICHOST) == 0)
      addresses.emplace_back(text);
  }
  freeaddrinfo(found);
  return addresses;
}

// libpq tells why it cannot connect in words only; verbose ones have the server's SQLSTATE.
Result JudgeFailedConnect(const std::string& words) {
  // Phrases of permanent errors: libpq's about TLS and passwords, and PgBouncer's, which all have
  // the same SQLSTATE.
  constexpr const char* kLasting[] = {
      "certificate",  "private key",      "does not support SSL",  "no password",
      "no such user", "no such database", "authentication failed", "invalid "};
  const size_t fatal = words.rfind("FATAL:  ");
  const std::string said = fatal == words.npos ? words : words.substr(fatal + 8);
  const std::string line = said.substr(0, said.find('\n'));
  const bool has_state = fatal != words.npos && line.find(": ") == 5;
  const bool lasting =
      (has_state && VerdictOfSqlState(line.substr(0, 5)) != Verdict::kLater) ||
      absl::c_any_of(kLasting, [&](const char* word) { return absl::StrContains(line, word); });
  return {lasting ? Verdict::kBadTarget : Verdict::kLater, PrintableError(line)};
}

SqlError ErrorOfResult(const PGresult* result) {
  const auto field = [result](int code) {
    const char* const text = PQresultErrorField(result, code);
    return std::string(text == nullptr ? "" : text);
  };
  SqlError error{field(PG_DIAG_SQLSTATE), field(PG_DIAG_MESSAGE_PRIMARY), 0,
                 field(PG_DIAG_SOURCE_FUNCTION)};
  if (!absl::SimpleAtoi(field(PG_DIAG_STATEMENT_POSITION), &error.position)) error.position = 0;
  if (error.state.empty()) error = {"08006", "the connection was lost"};  // libpq's own error
  return error;
}

}  // namespace

// The server's results for kSetTimeout, the statement, kHasWritten and any statements after them.
struct PostgresConnection::Answers {
  void Add(PgResult result) {
    const ExecStatusType status = PQresultStatus(result.get());
    if (status == PGRES_PIPELINE_SYNC) {
      complete = true;
    } else if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
      if (std::string_view(PQcmdStatus(result.get())) != "BEGIN") good.push_back(std::move(result));
    } else if (!error) {
      error = ErrorOfResult(result.get());
    }
  }

  // The rows of a SELECT count only if the transaction has written, as when the SELECT calls a
  // function that inserts.
  uint64_t Rows() const {
    uint64_t rows = 0;
    const bool select = std::string_view(PQcmdStatus(good[1].get())).starts_with("SELECT");
    const char* const written = PQgetvalue(good[2].get(), 0, 0);
    if (select && (written == nullptr || *written != 't')) return 0;
    return absl::SimpleAtoi(PQcmdTuples(good[1].get()), &rows) ? rows : 0;
  }

  std::vector<PgResult> good;
  std::optional<SqlError> error;  // the first error; a commit's error arrives after all results
  bool complete = false;
};

void PostgresConnection::Finish::operator()(pg_conn* connection) const {
  PQfinish(connection);
}

bool PostgresConnection::Over(Deadline deadline) const {
  return cancelled_ || steady_clock::now() >= deadline;
}

bool PostgresConnection::AwaitSocket(int events, Deadline deadline) const {
  pollfd wanted{PQsocket(connection_.get()), static_cast<int16_t>(events), 0};
  while (!Over(deadline)) {
    if (poll(&wanted, 1, kSliceMs) > 0) return true;
  }
  return false;
}

Result PostgresConnection::NoAnswer() const {
  return {Verdict::kLater, absl::StrCat("no answer within the timeout of ", timeout_ms_, " ms")};
}

// In a thread of its own: getaddrinfo() cannot be interrupted.
absl::StatusOr<std::vector<std::string>> PostgresConnection::Resolve(
    const PostgresSettings& server) {
  const std::string& host = server.at("host");
  if (host.starts_with('/')) return std::vector<std::string>{""};
  std::future<Addresses>& lookup = lookups_[host];
  if (!lookup.valid()) {
    std::packaged_task<Addresses()> task([host] { return LookUpHost(host); });
    lookup = task.get_future();
    std::thread(std::move(task)).detach();
  }
  for (const Deadline deadline = steady_clock::now() + milliseconds(timeout_ms_);
       !Over(deadline);) {
    if (lookup.wait_for(milliseconds(kSliceMs)) == std::future_status::ready) return lookup.get();
  }
  return absl::UnavailableError(absl::StrCat("cannot resolve ", host, ": ", NoAnswer().why));
}

Result PostgresConnection::Open(PostgresSettings server, const std::string& address) {
  const Deadline deadline = steady_clock::now() + milliseconds(timeout_ms_);
  server["hostaddr"] = address;
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  for (const auto& [keyword, value] : server) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  connection_.reset(PQconnectStartParams(keywords.data(), values.data(), /*expand_dbname=*/0));
  PGconn* const connection = connection_.get();
  PQsetErrorVerbosity(connection, PQERRORS_VERBOSE);
  PQsetNoticeProcessor(
      connection, [](void*, const char*) {}, nullptr);  // else notices go to standard error
  PostgresPollingStatusType status =
      PQstatus(connection) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING;
  while (status == PGRES_POLLING_READING || status == PGRES_POLLING_WRITING) {
    if (!AwaitSocket(status == PGRES_POLLING_READING ? POLLIN : POLLOUT, deadline)) {
      Close();
      return {Verdict::kLater, absl::StrCat("cannot connect to ", server["host"], ":",
                                            server["port"], ": ", NoAnswer().why)};
    }
    status = PQconnectPoll(connection);
  }
  if (status == PGRES_POLLING_OK && PQsetnonblocking(connection, 1) == 0 &&
      PQenterPipelineMode(connection) == 1)
    return {};
  Result failure = JudgeFailedConnect(PQerrorMessage(connection));
  Close();
  return failure;
}

bool PostgresConnection::IsOpen() {
  // Reads twice: a server that ends the connection first sends the reason, and then closes.
  for (int reads = 0; reads < 2 && connection_ != nullptr; ++reads) {
    if (PQconsumeInput(connection_.get()) == 0) Close();
  }
  return connection_ != nullptr;
}

// All statements up to the sync form one transaction. The server commits it at the sync, unless it
// began with BEGIN.
bool PostgresConnection::Send(const Statement& statement, const std::string& messages, End end) {
  const auto send = [this](const char* sql, const char* parameter = nullptr) {
    return PQsendQueryParams(connection_.get(), sql, parameter == nullptr ? 0 : 1, nullptr,
                             &parameter, nullptr, nullptr, 0) == 1;
  };
  if (end == End::kRollback && !send("BEGIN")) return false;
  if (!send(kSetTimeout, std::to_string(timeout_ms_).c_str()) ||
      !send(statement.text().c_str(), messages.c_str()) || !send(kHasWritten))
    return false;
  if (end == End::kRollback && !(send("SET CONSTRAINTS ALL IMMEDIATE") && send("ROLLBACK")))
    return false;
  return PQpipelineSync(connection_.get()) == 1;
}

bool PostgresConnection::Receive(Deadline deadline, Answers* answers) {
  PGconn* const connection = connection_.get();
  for (;;) {
    // A null ends the results of one statement; two in a row mean that no more are expected.
    for (int nulls = 0; PQisBusy(connection) == 0;) {
      PgResult result(PQgetResult(connection));
      nulls = result == nullptr ? nulls + 1 : 0;
      if (nulls == 2) return false;
      if (result != nullptr) answers->Add(std::move(result));
      if (answers->complete) return true;
      if (PQstatus(connection) == CONNECTION_BAD) return false;
    }
    const int unsent = PQflush(connection);
    if (unsent < 0) return false;
    if (PQisBusy(connection) == 0) continue;  // PQflush() reads, too
    if (!AwaitSocket(unsent > 0 ? POLLIN | POLLOUT : POLLIN, deadline) ||
        PQconsumeInput(connection) == 0)
      return false;
  }
}

Result PostgresConnection::Run(const Statement& statement, const std::string& messages, End end) {
  const Deadline deadline = steady_clock::now() + milliseconds(timeout_ms_ + kGraceMs);
  Answers answers;
  const bool answered = Send(statement, messages, end) && Receive(deadline, &answers);
  if (answered && !answers.error && answers.good.size() >= 3) return {.rows = answers.Rows()};
  Result result = Over(deadline) ? NoAnswer() : Result{Verdict::kLater, "the connection was lost"};
  if (answers.error) result = statement.Judge(*answers.error);
  if (!answered || result.verdict != Verdict::kRefused ||
      PQtransactionStatus(connection_.get()) != PQTRANS_IDLE)
    Close();
  return result;
}

}  // namespace skein::connectors

#include "broker/server/logins/postgres_logins.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/chain.h"
#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/http_backend.h"
#include "broker/base/json_reader.h"
#include "broker/base/status.h"
#include "broker/mqtt/utf8.h"

namespace skein::logins {
namespace {

using auth::Decision;
using mqtt::ReasonCode;

// With Patience::kShort a batch gets this time, and a millisecond for each kRowsPerMs of its rows.
constexpr TimeMs kShortPatienceMs = 50;
constexpr size_t kRowsPerMs = 2;

constexpr char kTooManyQueries[] = "postgres: too many logins at once";

bool IsBindable(const std::string& name) {
  return name.size() <= auth::HttpBackend::kMaxNameBytes && mqtt::IsUtf8(name);
}

bool AreBindable(const LoginNames& names) {
  return IsBindable(names.user_name) && IsBindable(names.client_id) && IsBindable(names.tenant) &&
         IsBindable(names.cert_common_name.value_or(""));
}

// A query that the database refuses at once is no outage: it may fail only for some names.
bool IsOutage(const absl::Status& status) {
  // The SQLSTATE classes of connections, resources, cancellations and the operating system.
  constexpr std::array kClasses{"08", "53", "57", "58"};
  return absl::IsUnavailable(status) || std::ranges::any_of(kClasses, [&](const char* each) {
           return absl::StartsWith(status.message(), each);
         });
}

// plan: a part of the output of EXPLAIN (FORMAT JSON).
void WarnOfScans(const nlohmann::json& plan, nlohmann::json* warnings) {
  if (!plan.is_structured()) return;
  if (plan.contains("Relation Name") && !plan.contains("Index Cond") &&
      !plan.contains("Recheck Cond")) {
    warnings->push_back(absl::StrCat("each login reads the whole table ",
                                     TextMember(plan, "Relation Name"), "; create an index"));
  }
  for (const nlohmann::json& part : plan)
    WarnOfScans(part, warnings);
}

// Adds the user name and the tenant that a login would get, and why that tenant would refuse it.
void DescribeUser(auth::Grant grant, std::string_view listeners_tenant,
                  const tenants::Registry& tenants, nlohmann::json* trial) {
  auth::ConnectRequest request;
  request.tenant = listeners_tenant;
  if (const char* const why = auth::SettleTenant(request, &grant)) {
    (*trial)["refusal"] = why;
  } else if (const auto error =
                 tenants.Judge(grant.tenant, grant.client_id, grant.user_name, kNever)) {
    (*trial)["refusal"] = error->rule;
  }
  (*trial)["user_name"] = grant.user_name;
  if (!grant.tenant.empty()) (*trial)["tenant"] = grant.tenant;
}

}  // namespace

struct PostgresLogins::Attempt {
  LoginNames names;
  std::optional<std::string> password;
  std::string address;
  TimeMs begun_at = 0;
  auth::Waiter waiter = {};
};

PostgresLogins::PostgresLogins(Options options)
    : options_(std::move(options)),
      breaker_(options_.given.breaker_failures,
               TimeMs{options_.given.breaker_pause_seconds} * 1'000),
      pace_(options_.given.timeout_ms),
      pool_(static_cast<int>(options_.given.concurrency), options_.max_waiting) {}

absl::Status PostgresLogins::Connect(Connection& connection) {
  std::string errors;
  const size_t first = server_;
  for (size_t tried = 0; tried < options_.servers.size(); ++tried) {
    const size_t index = (first + tried) % options_.servers.size();
    const auto addresses = connection.Resolve(options_.servers[index]);
    std::string error(addresses.status().message());
    for (const std::string& address : addresses.value_or(std::vector<std::string>())) {
      const connectors::Result result = connection.Open(options_.servers[index], address);
      error = result.why;
      if (!result.ok()) continue;
      // A pooler accepts clients while its server is offline or a standby.
      const absl::Status serves = connection.Read({}).status();
      error = std::string(serves.message());
      if (!serves.ok()) {
        connection.Close();
        continue;
      }
      server_ = index;
      return absl::OkStatus();
    }
    absl::StrAppend(&errors, errors.empty() ? "" : "; ", error);
  }
  return absl::UnavailableError(errors);
}

PostgresLogins::Cells PostgresLogins::WithConnection(
    const std::function<Cells(Connection&)>& read) {
  std::list<Connection> own;
  if (MutexLock lock(mutex_); !idle_.empty()) own.splice(own.end(), idle_, idle_.begin());
  if (own.empty()) own.emplace_back(options_.given.timeout_ms, options_.watching.stopping);
  if (options_.primary_only) own.front().RefuseStandbys();
  const absl::Status connected = own.front().IsOpen() ? absl::OkStatus() : Connect(own.front());
  size_t server = server_;
  Cells cells = connected.ok() ? read(own.front()) : connected;
  MutexLock lock(mutex_);
  // The server may be frozen. Each other connection to it would then cost a login its timeout.
  if (connected.ok() && absl::IsUnavailable(cells.status())) {
    server_.compare_exchange_strong(server, (server + 1) % options_.servers.size());
    for (Connection& each : idle_)
      each.Close();
  }
  idle_.splice(connected.ok() ? idle_.begin() : idle_.end(), own);
  return cells;
}

absl::StatusOr<LoginRow> PostgresLogins::LookUp(const LoginNames* names) {
  const Cells cells =
      WithConnection([&](Connection& each) { return each.Read({options_.query.ForOne(names)}); });
  if (absl::IsNotFound(cells.status())) return LoginRow{auth::kUnknownUser};
  if (absl::IsInvalidArgument(cells.status()))
    return LoginRow{"postgres: the query fails for this name",
                    std::string(cells.status().message())};
  RETURN_IF_ERROR(cells.status());
  if (cells->size() != 2) return absl::FailedPreconditionError("the result has a wrong size");
  ASSIGN_OR_RETURN(LoginRow row, options_.query.ReadRow((*cells)[0], (*cells)[1], options_.given,
                                                        options_.clocks.wall()));
  if (row.grant.user_name.empty() && names != nullptr) row.grant.user_name = names->user_name;
  return row;
}

void PostgresLogins::Probe() {
  const auto probe = [self = shared_from_this()] {
    const bool failed = IsOutage(self->LookUp(nullptr).status());
    self->breaker_.Probed(failed, self->options_.clocks.steady());
  };
  pool_.Post({probe}, {.first = true});
}

Decision PostgresLogins::CheckPassword(const Attempt& attempt, LoginRow row, const Done& done) {
  std::vector<auth::StoredPassword> stored = std::move(row.passwords);
  Decision refusal = Decision::Deny(ReasonCode::kBadUserNameOrPassword, "postgres: wrong password");
  if (!stored.empty()) {
    decoy_.Set(stored.front().hash);
    // The watch begins before the hash, which may wait for long.
    row.grant.credential = {.question = LoginQuery::QuestionOf(attempt.names),
                            .fingerprint = row.fingerprint};
    row.grant.watched = options_.watching.watch->Add(
        {row.grant.user_name, row.grant.credential.question, row.fingerprint, row.grant.expires_at},
        attempt.begun_at);
  } else {
    if (auto decoy = decoy_.Get()) stored.push_back({*std::move(decoy), 1, /*decoy=*/true});
    refusal.why = row.refusal;
    refusal.detail = row.detail;
    if (row.refusal == auth::kUnknownUser && !options_.given.unknown_user_denied)
      refusal = Decision::Ignore();
  }
  if (tenants::IsPath(row.grant.tenant)) refusal.grant.tenant = row.grant.tenant;
  auth::ConnectRequest request;
  request.user_name = attempt.names.user_name;
  request.password = attempt.password;
  request.address = attempt.address;
  request.waiter = attempt.waiter;
  const std::string tenant = row.grant.tenant.empty() ? attempt.names.tenant : row.grant.tenant;
  request.tenant = tenant;
  const auto decide = [refusal, grant = std::move(row.grant)](uint64_t digest) {
    return digest != 0 ? Decision::Allow(grant) : refusal;
  };
  return options_.check.Run(request, std::move(stored), decide, done);
}

std::shared_ptr<const auth::WatchedLogin> PostgresLogins::WatchAgain(std::string_view own_name,
                                                                     const Credential& credential) {
  return options_.watching.watch->Add(
      {std::string(own_name), credential.question, credential.fingerprint},
      auth::LoginWatch::kLongAgo);
}

auth::ServerPace::Verdict PostgresLogins::JudgeWait(TimeMs since, TimeMs now) {
  const MutexLock lock(mutex_);
  return pace_.Judge(since, now);
}

Decision PostgresLogins::Decide(const Attempt& attempt, const Done& done) {
  using Verdict = auth::ServerPace::Verdict;
  const TimeMs sent_at = options_.clocks.steady();
  const Verdict verdict = JudgeWait(attempt.begun_at, sent_at);
  if (verdict == Verdict::kShed || attempt.waiter.gone())
    return Decision::Deny(ReasonCode::kServerBusy, kTooManyQueries);
  absl::StatusOr<LoginRow> row =
      verdict == Verdict::kStalled
          ? absl::UnavailableError("no connection became free within the timeout")
          : LookUp(&attempt.names);
  const TimeMs now = options_.clocks.steady();
  const bool outage = IsOutage(row.status());
  {
    const MutexLock lock(mutex_);
    pace_.OnOutcome({attempt.begun_at, sent_at, !outage, !attempt.waiter.gone()}, now);
  }
  if (breaker_.Answered(outage, now)) Probe();
  if (row.ok()) return CheckPassword(attempt, *std::move(row), done);
  if (now >= quiet_until_) {
    quiet_until_ = now + kLogPauseMs;
    options_.log->Log(LogLevel::kError, "login_database.failed",
                      {{"authenticator", options_.given.name},
                       {"user", attempt.names.user_name},
                       {"error", row.status()}});
  }
  return Decision::Deny(ReasonCode::kServerUnavailable,
                        "postgres: the database or the query fails; see login_database.failed");
}

Decision PostgresLogins::Begin(const auth::ConnectRequest& request, const Done& done,
                               std::unique_ptr<auth::Exchange>*) {
  Attempt attempt{{std::string(request.user_name.value_or("")), std::string(request.client_id), {}},
                  std::optional<std::string>(request.password),
                  std::string(request.address),
                  options_.clocks.steady(),
                  request.waiter};
  attempt.names.tenant = request.tenant;
  if (!request.address.empty()) attempt.names.peerhost = request.address;
  if (request.certificate != nullptr) {
    attempt.names.cert_common_name = request.certificate->common_name;
    if (IsBindable(request.certificate->subject))
      attempt.names.cert_subject = request.certificate->subject;
  }
  const bool nameless =
      attempt.names.user_name.empty() && (options_.query.proves_user_name() || !attempt.password);
  if (!request.method.empty() || nameless) return Decision::Ignore();
  if (!AreBindable(attempt.names))
    return Decision::Deny(ReasonCode::kBadUserNameOrPassword,
                          "postgres: a name is longer than 1,024 bytes, or no text");
  const auth::Breaker::Verdict verdict = breaker_.Judge(attempt.begun_at);
  if (verdict == auth::Breaker::Verdict::kRefuse)
    return Decision::Deny(ReasonCode::kServerUnavailable,
                          "postgres: the database has failed; no queries for breaker_pause");
  if (verdict == auth::Breaker::Verdict::kProbe) Probe();
  auth::WorkerPool::Job job;
  job.run = [self = shared_from_this(), kept = std::move(attempt), done] {
    Decision decision = self->Decide(kept, done);
    if (decision.kind != Decision::Kind::kPending) done(std::move(decision));
  };
  job.refuse = [done] { done(Decision::Deny(ReasonCode::kServerBusy, kTooManyQueries)); };
  pool_.Post(std::move(job), auth::TurnOf(request));
  return Decision::Pending();
}

// An error that is returned concerns all rows. *row_error concerns the row after the returned ones.
PostgresLogins::Cells PostgresLogins::ReadBatch(Connection& connection,
                                                std::span<const std::string> questions,
                                                auth::Patience patience, absl::Status* row_error) {
  const LoginQuery::Query probe = options_.query.ForOne(nullptr);
  const TimeMs begun_at = options_.clocks.steady();
  ASSIGN_OR_RETURN(const auto types, connection.ParameterTypes(probe.sql));
  TimeMs patience_ms = options_.given.timeout_ms;
  if (patience == auth::Patience::kShort) {
    // A database that is busy has just shown it.
    const TimeMs busy_ms = options_.clocks.steady() - begun_at;
    patience_ms = std::min(patience_ms, kShortPatienceMs + busy_ms +
                                            static_cast<TimeMs>(questions.size() / kRowsPerMs));
  }
  auto [cells, error] =
      connection.ReadUntilError(options_.query.ForMany(questions, types), patience_ms);
  if (absl::IsUnavailable(error)) return error;
  if (cells.size() % 2 != 0 || cells.size() > 2 * questions.size() ||
      (error.ok() && cells.size() != 2 * questions.size()))
    return absl::FailedPreconditionError("the result has a wrong size");
  if (error.ok() || absl::IsDeadlineExceeded(error) || absl::IsNotFound(error)) {
    *row_error = error;
    return std::move(cells);
  }
  // No code tells whether a row is to blame. A query that works for nobody's row does.
  if (cells.empty()) RETURN_IF_ERROR(connection.Read({probe}).status());
  *row_error = absl::InvalidArgumentError(error.message());
  return std::move(cells);
}

PostgresLogins::Answers PostgresLogins::AskAgain(std::span<const std::string> questions,
                                                 auth::Patience patience) {
  if (patience == auth::Patience::kFull) questions = questions.first(1);  // it has all the time
  absl::Status row_error;
  const Cells cells = WithConnection(
      [&](Connection& each) { return ReadBatch(each, questions, patience, &row_error); });
  if (!cells.ok()) return {absl::UnavailableError(cells.status().message())};
  Answers answers;
  for (size_t i = 0; i < cells->size(); i += 2) {
    const absl::StatusOr<LoginRow> row = options_.query.ReadRow(
        (*cells)[i], (*cells)[i + 1], options_.given, options_.clocks.wall());
    answers.push_back(row.ok()
                          ? Answers::value_type(Granted{row->fingerprint, row->grant.expires_at})
                          : row.status());
  }
  if (absl::IsNotFound(row_error) && questions.size() == 1) {
    answers.emplace_back(Granted{auth::kNotGranted, kNever});
  } else if (absl::IsNotFound(row_error) && answers.size() < questions.size()) {
    // Before it ends a login, the error has to be that row's beyond doubt.
    answers.push_back(AskAgain(questions.subspan(answers.size(), 1), patience).front());
  } else if (answers.size() < questions.size()) {
    answers.emplace_back(row_error);
  }
  return answers;
}

absl::StatusOr<nlohmann::json> PostgresLogins::Try(const LoginNames& names,
                                                   const tenants::Registry& tenants) {
  if (!AreBindable(names)) return absl::InvalidArgumentError("allowed: names of up to 1,024 bytes");
  const TimeMs begun_at = options_.clocks.steady();
  ASSIGN_OR_RETURN(const LoginRow row, LookUp(&names));
  nlohmann::json trial = {{"found", row.refusal != auth::kUnknownUser},
                          {"milliseconds", options_.clocks.steady() - begun_at},
                          {"warnings", options_.query.warnings()}};
  if (!row.passwords.empty()) {
    const auth::PasswordHash& hash = row.passwords.front().hash;
    const bool as_configured = hash.quick() && options_.given.hash != config::RowHash::kAuto;
    trial["hash"] = as_configured ? config::kRowHashes[static_cast<size_t>(options_.given.hash)]
                                  : NameOf(hash.kind());
    DescribeUser(row.grant, names.tenant, tenants, &trial);
    trial["superuser"] = row.grant.superuser;
    if (const auto rules =
            auth::WithCommonName(row.grant.rules, names.cert_common_name.value_or(""))) {
      trial["rules"] = ReadJson(rules->claim().text).value_or(nullptr);
      for (const std::string& flaw : rules->claim().flaws)
        trial["warnings"].push_back("a grant cannot be used: " + flaw);
    }
  } else {
    trial["refusal"] = absl::StrCat(row.refusal, row.detail.empty() ? "" : ": ", row.detail);
  }
  // The planner scans a small table even if it has an index, unless it is told not to.
  LoginQuery::Query explain = options_.query.ForOne(&names);
  explain.sql.insert(0, "EXPLAIN (FORMAT JSON) ");
  const Cells plan = WithConnection([&](Connection& each) {
    return each.Read({{"SELECT set_config('enable_seqscan', 'off', true)"}, explain});
  });
  for (const std::string& text : plan.value_or(std::vector<std::string>()))
    WarnOfScans(ReadJson(text).value_or(nullptr), &trial["warnings"]);
  return trial;
}

}  // namespace skein::logins

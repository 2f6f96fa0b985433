#include "broker/connectors/io/postgres_target.h"

#include <utility>

#include "broker/connectors/decoded_payloads.h"

namespace skein::connectors {

absl::Status PostgresTarget::Check(const Spec& spec) {
  absl::Status status = PostgresServersOf(spec).status();
  status.Update(Statement::Check(spec));
  return status;
}

PostgresTarget::PostgresTarget(const Spec& spec)
    : statement_(spec),
      servers_(PostgresServersOf(spec).value()),
      connection_(spec.timeout_ms, &cancelled_) {}

Trial PostgresTarget::Try(const Delivery& delivery) {
  Trial trial{Write({delivery}, End::kRollback).front()};
  if (!trial.result.ok()) return trial;
  trial.rows = trial.result.rows;
  if (trial.result.rows == 0)
    trial.warnings.emplace_back(
        "the statement writes no row for this message: check its WHERE and the names of the "
        "payload's fields; a plain SELECT stores nothing");
  return trial;
}

std::vector<Result> PostgresTarget::Write(const Batch& batch, End end) {
  std::vector<Result> results;
  while (results.size() < batch.size()) {
    WritePart(batch, end, &results);
    // No message may overtake one that has failed.
    if (const Result last = results.back(); last.verdict > Verdict::kInvalid)
      results.resize(batch.size(), last);
  }
  return results;
}

// A statement finds no key in broken JSON, so its WHERE would drop such a reading unnoticed. That
// message goes alone, which shows whether it has become a row.
void PostgresTarget::WritePart(const Batch& batch, End end, std::vector<Result>* results) {
  MessageArray messages(statement_.fields());
  absl::Status readable;
  size_t next = results->size();
  for (; next < batch.size() && readable.ok(); ++next) {
    const absl::StatusOr<Payload> payload = PayloadOf(batch[next]);
    if (!payload.ok() && next > results->size()) break;
    if (!payload.ok())
      return results->push_back({Verdict::kInvalid, std::string(payload.status().message())});
    absl::Status checked = statement_.reads_keys() ? payload->CheckObject() : absl::OkStatus();
    if (!checked.ok() && next > results->size()) break;
    readable = std::move(checked);
    messages.Add(batch[next], *payload);
  }
  Result result = Run(std::move(messages).Finish(), end);
  if (!readable.ok() && result.no_effect)
    result = {Verdict::kInvalid, "the statement writes no row"};
  if (!readable.ok() &&
      (result.verdict == Verdict::kInvalid || result.verdict == Verdict::kRefused))
    result.why.append(": ").append(std::string(readable.message()));
  const uint64_t rows = std::exchange(result.rows, 0);
  results->resize(next, result);
  results->back().rows = rows;
}

Result PostgresTarget::Run(const std::string& messages, End end) {
  if (!connection_.IsOpen()) {
    if (Result connected = Connect(); !connected.ok()) return connected;
  }
  Result result = connection_.Run(statement_, messages, end);
  if (result.ok()) statement_proven_ = false;
  // This server is a standby, although it passed the run without messages.
  if (result.why.starts_with(kReadOnlyState)) server_ = (server_ + 1) % servers_.size();
  if (!result.ambiguous && (result.verdict != Verdict::kRefused || statement_proven_))
    return result;
  Result without = connection_.IsOpen() ? RunWithoutMessages() : Connect();
  return without.ok() ? result : without;
}

// If all servers fail, returns the most severe failure, and among equals the first.
Result PostgresTarget::Connect() {
  Result worst;
  for (size_t tried = 0; tried < servers_.size(); ++tried) {
    Result result = ConnectTo(servers_[server_]);
    if (result.ok()) return result;
    if (result.verdict > worst.verdict) worst = std::move(result);
    server_ = (server_ + 1) % servers_.size();
  }
  return worst;
}

Result PostgresTarget::ConnectTo(const PostgresSettings& server) {
  const absl::StatusOr<std::vector<std::string>> addresses = connection_.Resolve(server);
  if (!addresses.ok()) return {Verdict::kLater, std::string(addresses.status().message())};
  Result worst{Verdict::kLater, server.at("host") + " has no address"};
  for (const std::string& address : *addresses) {
    Result result = connection_.Open(server, address);
    if (result.ok()) result = RunWithoutMessages();  // a standby refuses this run
    if (result.ok()) return result;
    if (result.verdict >= worst.verdict) worst = std::move(result);
  }
  return worst;
}

Result PostgresTarget::RunWithoutMessages() {
  Result result = connection_.Run(statement_, "[]", End::kRollback);
  statement_proven_ = result.ok();
  if (result.ok()) return result;
  connection_.Close();
  result.ambiguous = false;
  if (result.verdict != Verdict::kRefused) return result;
  return {Verdict::kBadTarget, "the statement fails without any message: " + result.why};
}

}  // namespace skein::connectors

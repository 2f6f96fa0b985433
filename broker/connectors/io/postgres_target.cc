#include "broker/connectors/io/postgres_target.h"

#include <utility>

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

std::vector<Result> PostgresTarget::Send(const Batch& batch) {
  Result result = Write(batch, End::kCommit);
  const uint64_t rows = std::exchange(result.rows, 0);
  std::vector<Result> results(batch.size(), result);
  results.back().rows = rows;
  return results;
}

Trial PostgresTarget::Try(const Delivery& delivery) {
  Trial trial{Write({delivery}, End::kRollback)};
  if (!trial.result.ok()) return trial;
  trial.rows = trial.result.rows;
  if (trial.result.rows == 0)
    trial.warnings.emplace_back(
        "the statement writes no row for this message: check its WHERE and the names of the "
        "payload's fields; a plain SELECT stores nothing");
  return trial;
}

Result PostgresTarget::Write(const Batch& batch, End end) {
  if (!connection_.IsOpen()) {
    if (Result connected = Connect(); !connected.ok()) return connected;
  }
  MessageArray messages(statement_.fields());
  for (const Delivery& delivery : batch)
    messages.Add(delivery, delivery.message->payload());
  Result result = connection_.Run(statement_, std::move(messages).Finish(), end);
  if (result.ok()) statement_proven_ = false;
  // 25006 (read-only): this server is a standby, although it passed the run without messages.
  if (result.why.starts_with("25006")) server_ = (server_ + 1) % servers_.size();
  if (result.verdict != Verdict::kRefused || statement_proven_) return result;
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
  if (result.verdict != Verdict::kRefused) return result;
  connection_.Close();
  return {Verdict::kBadTarget, "the statement fails without any message: " + result.why};
}

}  // namespace skein::connectors

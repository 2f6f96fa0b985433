// PostgreSQL: a batch is one run of the operator's statement.
//
// Purpose: finds the server that takes writes among those of the URL, and tells a wrong statement
// from a wrong message by running the statement without messages (docs/adr/0019). Thread: see
// Target. Limits: the connector's timeout holds for each address and each statement.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/connectors/control.h"
#include "broker/connectors/io/postgres_connection.h"
#include "broker/connectors/target.h"

namespace skein::connectors {

class PostgresTarget final : public Target {
 public:
  // Checks the URL, the login and the statement, as far as that is possible without a server.
  static absl::Status Check(const Spec& spec);

  explicit PostgresTarget(const Spec& spec);

  std::vector<Result> Send(const Batch& batch) override { return Write(batch, End::kCommit); }
  Result Greet() override { return Connect(); }
  void Cancel() override { cancelled_ = true; }
  Result Trouble() const override { return connection_.Trouble(); }
  // Runs the statement and rolls back.
  Trial Try(const Delivery& delivery);

 private:
  using End = PostgresConnection::End;

  std::vector<Result> Write(const Batch& batch, End end);
  // Writes one transaction, which begins with the first message that has no result yet. Appends
  // the results of its messages.
  void WritePart(const Batch& batch, End end, std::vector<Result>* results);
  Result Run(const std::string& messages, End end);
  Result Connect();
  Result ConnectTo(const PostgresSettings& server);
  Result RunWithoutMessages();

  const Statement statement_;
  const std::vector<PostgresSettings> servers_;
  size_t server_ = 0;              // index of the server that is in use, or is tried next
  bool statement_proven_ = false;  // an empty run has succeeded since the last good batch
  std::atomic<bool> cancelled_ = false;
  PostgresConnection connection_;
};

}  // namespace skein::connectors

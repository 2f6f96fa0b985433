// What two shards of one node say about a borrowed partition (docs/adr/0055).
//
// Purpose: the mail between groups::Borrower and jobs::Lender. It never leaves its node, so it is
// lost only with both shards. Thread: values.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "broker/session/store.h"

namespace skein::shard {

// A record of a job queue. The views in `body` are empty.
struct LoanRecord {
  session::SessionKey key;
  session::RecordBody body;
  std::string client_id = {};  // of a session::Connected
};

struct LoanReceipt {
  std::string client_id;
  mqtt::MessagePtr message;
};

// For the partition's deduplication window.
struct LoanDedupId {
  uint64_t id = 0;
};

// A SessionImage is a job queue that the borrower leaves to the lender.
using LoanEntry = std::variant<LoanRecord, LoanReceipt, LoanDedupId, session::SessionImage>;

struct LoanRequest {
  enum class Kind : uint8_t { kBorrow, kWrite, kReturn };
  Kind kind = Kind::kBorrow;
  session::PartitionId partition = 0;   // with kBorrow, the lender chooses it
  session::Lsn first = {};              // kWrite: the borrower's LSN of the first entry
  std::vector<LoanEntry> entries = {};  // kWrite: they are committed together
};

struct LoanAnswer {
  enum class Kind : uint8_t { kGranted, kDeclined, kKeyNumbers, kDurable, kRecalled };
  static constexpr uint64_t kKeyRange = uint64_t{1} << 20;

  Kind kind = Kind::kDeclined;
  session::PartitionId partition = 0;
  uint64_t key_number = 0;  // kGranted, kKeyNumbers: the next kKeyRange numbers are the borrower's
  session::Lsn first = {};  // kDurable: as in the request
};

}  // namespace skein::shard

// Checks the large payloads of a store (verify.h).
//
// Purpose: every payload that a queue or a frame names is there with the bytes of its digest, and
// no bytes are stored that a checkpoint would never delete. Thread: confined. Life: Need() from all
// partitions, then Run(). Limits: the memory of all names, and of one payload.
#pragma once

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "broker/base/large_payload.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/verify.h"

namespace skein::storage {

class PayloadVerifier {
 public:
  PayloadVerifier(Database* database, VerifyReport* report)
      : database_(*database), report_(*report) {}

  void Need(const PayloadId& id) { ++needed_[id]; }
  void Run();

 private:
  void ReadPlaces();
  void CheckBytes();

  Database& database_;
  VerifyReport& report_;
  absl::flat_hash_map<PayloadId, uint64_t> needed_;     // the number of references to each
  absl::flat_hash_map<std::string, PayloadId> places_;  // by the key of the bytes
};

}  // namespace skein::storage

#include "storage/rocksdb/verify_payloads.h"

#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {
namespace {

// As sha256sum prints it.
std::string NameOf(const PayloadId& id) {
  return "the large payload " + absl::BytesToHexString(AsAbsl(id.digest_view()));
}

}  // namespace

void PayloadVerifier::Run() {
  ReadPlaces();
  CheckBytes();
  for (const auto& [key, id] : places_)
    report_.Problem(NameOf(id) + " has lost its bytes");
  for (const auto& [id, count] : needed_)
    report_.Problem(absl::StrCat(NameOf(id), " is missing, ", count, " messages refer to it"));
}

void PayloadVerifier::ReadPlaces() {
  uint64_t unneeded = 0;
  PrefixScan each(&database_, Family::kState, PayloadKey({}));
  for (; each.valid(); each.Next()) {
    const std::optional<PlacedPayload> placed = ParsePayloadPlace(each.key(), each.value());
    if (!placed) {
      report_.Problem("the place of a large payload is damaged");
      continue;
    }
    const auto& [id, number] = *placed;
    places_.emplace(BodyKey(kNoPartition, number).view(), id);
    ++report_.large_payloads;
    report_.large_payload_bytes += id.size;
    if (needed_.erase(id) == 0) ++unneeded;
  }
  if (!each.status().ok()) report_.Problem("reading large payloads: " + each.status().ToString());
  if (unneeded == 0) return;
  report_.notes.push_back(absl::StrCat(
      unneeded, " large payloads are in no queue: the node deletes them at its next checkpoint"));
}

void PayloadVerifier::CheckBytes() {
  PrefixScan each(&database_, Family::kBodies, PartitionKey(kNoPartition).view());
  for (; each.valid(); each.Next()) {
    const auto place = places_.extract(std::string(each.key()));
    if (place.empty()) {
      report_.Problem(absl::StrCat(each.value().size(),
                                   " bytes of a large payload have no name and are never freed"));
    } else if (LargePayload(std::string(each.value())).id() != place.mapped()) {
      report_.Problem(NameOf(place.mapped()) + " is damaged");
    }
  }
  if (!each.status().ok()) report_.Problem("reading large payloads: " + each.status().ToString());
}

}  // namespace skein::storage

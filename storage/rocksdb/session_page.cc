// Sessions, subscriptions and large payloads in one pass of three iterators.
#include "storage/rocksdb/session_page.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include <rocksdb/db.h>

#include "skein/storage/v1/record.pb.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/parse_proto.h"
#include "storage/rocksdb/payload_uses.h"
#include "storage/rocksdb/prefix_scan.h"
#include "storage/rocksdb/session_row.h"

namespace skein::storage {
namespace {

constexpr uint32_t kReservedSessions = 1'024;

// Goes through the state keys of one kind of a partition, in the order of their numbers.
class KindScan {
 public:
  KindScan(Database* database, const rocksdb::Snapshot* snapshot, StateKind kind,
           const session::SessionRead& request)
      : database_(*database),
        scan_(database, Family::kState, StateKey(request.partition, kind).view(), snapshot,
              StateKey(request.partition, kind, request.from).view()) {
    Take();
  }

  bool valid() const { return scan_.valid(); }
  std::string_view key() const { return scan_.key(); }
  uint64_t number() const { return key_.number; }
  std::string_view rest() const { return key_.rest; }
  std::string_view value() const { return scan_.value(); }

  void Next() {
    scan_.Next();
    Take();
  }

 private:
  void Take() {
    if (!scan_.valid()) return database_.CheckRead(scan_.status(), "reading the sessions");
    const auto key = ParseStateKey(scan_.key());
    database_.CheckRow(key.has_value(), "a key of the state family");
    key_ = *key;
  }

  const Database& database_;
  PrefixScan scan_;
  NumberedKey key_;
};

// Moves *subscriptions behind those of the session.
void ReadSubscriptions(const Database& database, uint64_t number, KindScan* subscriptions,
                       session::SessionImage* image) {
  v1::Subscribed subscribed;
  for (; subscriptions->valid() && subscriptions->number() <= number; subscriptions->Next()) {
    if (subscriptions->number() < number) continue;  // of a session that ended
    database.CheckRow(ParseProto(subscriptions->value(), &subscribed), "a subscription");
    routing::SubscriptionOptions options;
    options.qos = static_cast<Qos>(subscribed.qos());
    options.no_local = subscribed.no_local();
    options.retain_as_published = subscribed.retain_as_published();
    options.retain_handling = static_cast<uint8_t>(subscribed.retain_handling());
    options.identifier = subscribed.identifier();
    options.left = subscribed.left();
    if (!subscribed.reader().empty()) {
      auto reader =
          session::DecodeStreamReader(subscriptions->rest(), options, subscribed.reader());
      database.CheckRow(reader.has_value(), "a stream's reader");
      image->readers.push_back(*std::move(reader));
      continue;
    }
    if (subscribed.has_of_queue())
      options.mark =
          subscribed.of_queue() ? routing::QueueMark::kWorker : routing::QueueMark::kOtherGroup;
    image->subscriptions.emplace_back(subscriptions->rest(), options);
    if (subscribed.has_replay_after())
      image->replays.push_back({std::string(subscriptions->rest()), subscribed.replay_after()});
  }
}

// The same for the uses of large payloads.
void ReadPayloads(const Database& database, uint64_t number, const QueueOutline& queue,
                  KindScan* uses, session::SessionImage* image) {
  for (; uses->valid() && uses->number() <= number; uses->Next()) {
    const std::optional<PayloadUse> use = ParsePayloadUseKey(uses->key());
    const std::optional<PayloadId> id = ParsePayloadUse(uses->value());
    database.CheckRow(use && id, "the use of a large payload");
    if (use->session == number && queue.Queued(use->sequence))
      image->payloads.push_back({use->sequence, id->prefix(), id->size});
  }
}

// Of a session that lives or that something is left of.
uint64_t HighestNumber(Database* database, const rocksdb::Snapshot* snapshot,
                       session::PartitionId partition) {
  uint64_t highest = 0;
  for (const StateKind kind : {StateKind::kSession, StateKind::kGarbage}) {
    std::string last;
    database->CheckRead(
        FindLastKey(database, Family::kState, StateKey(partition, kind).view(), snapshot, &last),
        "reading the sessions");
    if (const auto key = ParseStateKey(last)) highest = std::max(highest, key->number);
  }
  return highest;
}

}  // namespace

session::SessionPage ReadSessionPage(Database* database, const rocksdb::Snapshot* snapshot,
                                     const session::SessionRead& request) {
  session::SessionPage page;
  page.partition = request.partition;
  page.next = request.from;
  KindScan sessions(database, snapshot, StateKind::kSession, request);
  KindScan subscriptions(database, snapshot, StateKind::kSubscription, request);
  KindScan payloads(database, snapshot, StateKind::kPayloadUse, request);
  SessionRow row;
  if (sessions.valid()) page.sessions.reserve(std::min(request.max_sessions, kReservedSessions));
  for (; sessions.valid() && page.sessions.size() < request.max_sessions; sessions.Next()) {
    session::SessionImage& image = page.sessions.emplace_back();
    image.key = {request.partition, sessions.number()};
    database->CheckRow(DecodeRow(sessions.value(), &row) && RowToImage(row, &image), "a session");
    ReadSubscriptions(*database, sessions.number(), &subscriptions, &image);
    ReadPayloads(*database, sessions.number(), row.queue, &payloads, &image);
    page.next = sessions.number() + 1;
  }
  page.end = !sessions.valid();
  if (page.end && request.entries_from) {
    page.entries = ReadEntryPage(database, snapshot,
                                 {request.partition, *request.entries_from, kLastClientKind});
  }
  if (request.from == 0 || page.end)
    page.highest = HighestNumber(database, snapshot, request.partition);
  return page;
}

}  // namespace skein::storage

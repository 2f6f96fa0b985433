// Publishes scheduled messages when they fall due.
//
// Purpose: reads their envelopes a page at a time, publishes them as a client would, and removes
// each when it is acknowledged. So a crash repeats a message, and loses none. A topic that is
// refused is blocked and tried again later, in its order, while the other topics go on. The
// partition whose newest message has fallen due last is served first, so a burst delays a later
// message only by the burst's part in one partition. Thread: confined to the shard. Limits:
// kMostUnderWay messages and kMostBytesUnderWay, so that clients keep their turns.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/receipts/receipts.h"
#include "broker/shard/schedule/schedule.h"

namespace skein::shard::publish {

class DueMessages final : public Module, private Uses<Env, ClusterMap, Journal, Quota, Tracing> {
 public:
  static constexpr size_t kMostUnderWay = 256;
  static constexpr uint64_t kMostBytesUnderWay = uint64_t{4} << 20;
  static constexpr TimeMs kRetryMs = 1'000;

  DueMessages(Uses uses, schedule::Schedule* schedule, Dispatcher* dispatcher,
              receipts::Receipts* receipts)
      : Uses(uses), schedule_(*schedule), dispatcher_(*dispatcher), receipts_(*receipts) {}

  bool OnTurn() override {
    if (env_.now >= NextWake()) Run();
    return false;
  }
  TimeMs NextWake() const override { return std::max(schedule_.next_due, rests_until_); }
  void OnRecovered() override { rests_until_ = 0; }
  bool DelaysHandover(session::PartitionId partition) override;
  void OnPartitionLeft(session::PartitionId /*partition*/) override { schedule_.next_due = 0; }
  void TakePages();

  // Nothing more is begun.
  void BeginStop() { rests_until_ = kNever; }
  bool idle() const { return under_way_.use_count() == 1; }

 private:
  using Table = schedule::Table;

  // Counts towards the limits for as long as a read or a publication has it.
  struct Slice {
    Slice(const std::shared_ptr<Table>& of, std::shared_ptr<schedule::Room::Amount> all)
        : table(of), under_way(std::move(all)) {}
    Slice(const Slice&) = delete;
    ~Slice() {
      under_way->messages -= ranks.size();
      under_way->bytes -= bytes;
    }

    const std::weak_ptr<Table> table;
    const std::shared_ptr<schedule::Room::Amount> under_way;
    std::vector<uint64_t> ranks;
    uint64_t bytes = 0;
  };

  static bool IsBusy(const Table& table) {
    return table.read.reading() || !table.publishing.empty();
  }
  bool HasRoom() const;
  void Run();
  // Returns when the table can be read next, if no answer has to come first.
  TimeMs ReadyAt(Table* table) const;
  void Read(const std::shared_ptr<Table>& table);
  void Publish(Table* table, uint64_t rank, const mqtt::Message& envelope,
               const std::shared_ptr<Slice>& slice);
  // Returns what is published for the envelope now; null: nothing.
  mqtt::MessagePtr Unseal(const mqtt::Message& envelope, schedule::Contents contents);
  void OnAnswer(Table* table, uint64_t rank, uint64_t topic, bool refused);
  void Block(Table* table, uint64_t topic) const;

  schedule::Schedule& schedule_;
  Dispatcher& dispatcher_;
  receipts::Receipts& receipts_;
  const std::shared_ptr<schedule::Room::Amount> under_way_ =
      std::make_shared<schedule::Room::Amount>();
  // Its pages have all the envelopes that are asked for.
  PageReads<std::shared_ptr<Slice>> pages_{&journal_.queues(), {UINT32_MAX, UINT64_MAX}};
  TimeMs rests_until_ = kNever;
};

}  // namespace skein::shard::publish

// QoS 1 messages that were just sent to durable subscribers, and the records that wait with them.
//
// Purpose: a message that its subscriber has acknowledged need not be stored. So the record of a
// message for a prompt subscriber is held here, outside the log, until the PUBACK comes or the wait
// is over. Only that message's publisher waits for it (docs/adr/0003). The other messages are only
// timed, to find out which subscribers are prompt. Owner and thread: Journal, confined to the
// shard. Limits: 16 times Limits::ack_wait_ms; Journal bounds the number and the bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/base/ring.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard {

class AckWait {
 public:
  // Names a sent message. 0 is no ticket.
  using Ticket = uint64_t;

  // An Enqueued record that is not in the log yet.
  struct Held {
    session::SessionKey key;
    session::Delivery delivery;
    PacketId packet_id = 0;
    uint32_t session = 0;                        // its slot
    PublicationId publication = kNoPublication;  // waits for the record or for the PUBACK
  };
  struct Acknowledged {
    bool prompt = false;                    // the PUBACK has come within the wait
    PublicationId spared = kNoPublication;  // of a record that was still held
  };

  // busy_micros: see Env.
  AckWait(uint32_t wait_ms, const int64_t* busy_micros)
      : least_micros_(int64_t{wait_ms} * 1'000), busy_micros_(*busy_micros) {}

  // A message with this payload goes to a subscriber now.
  Ticket Time(size_t payload_bytes, int64_t now_micros);
  // Holds the record of the message that was timed last.
  void Hold(Held&& held);
  Acknowledged OnPuback(Ticket ticket, int64_t now_micros);

  // These append the records that have to be written now, in their order.
  void TakeExpired(int64_t now_micros, std::vector<Held>* due);
  // It may take those of a few other sessions, too.
  void TakeAllOf(const session::SessionKey& key, std::vector<Held>* due);
  void TakeAll(std::vector<Held>* due);

  // When TakeExpired() may have a record next.
  TimeMs next_at() const { return held_bytes_ == 0 ? kNever : (EndOf(sent_[0]) + 999) / 1'000; }
  size_t size() const { return sent_.size(); }
  uint64_t held_bytes() const { return held_bytes_; }

 private:
  struct Sent {
    int64_t sent_at = 0;      // in microseconds
    int64_t busy_before = 0;  // busy_micros_ at that time
    uint32_t weight = 0;      // how many messages it counts as; 0: it was acknowledged
    Ticket previous = 0;      // the record before this one in its chain
    std::optional<Held> held{};
  };
  static constexpr size_t kKeptSlots = 4'096;
  static constexpr size_t kChains = 4'096;  // of held records, by SessionKey::number

  int64_t EndOf(const Sent& sent) const;
  Ticket end() const { return first_ + sent_.size(); }
  void Release(Sent* sent);
  // Takes that record, after those before it in its chain.
  void TakeUpTo(Ticket last, std::vector<Held>* due);

  const int64_t least_micros_;
  const int64_t& busy_micros_;
  int64_t wait_micros_ = least_micros_;
  int64_t shrunk_at_ = 0;
  Ring<Sent, kKeptSlots> sent_;
  Ticket first_ = 1;       // of sent_[0]
  int64_t in_flight_ = 0;  // the sum of the weights
  uint64_t held_bytes_ = 0;
  std::vector<Ticket> chain_ends_ = std::vector<Ticket>(kChains);
};

}  // namespace skein::shard

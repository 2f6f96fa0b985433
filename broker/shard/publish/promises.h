// Acknowledgements, released when what they promise is done.
//
// Purpose: the only way by which a PUBACK, PUBREC, PUBCOMP, SUBACK, UNSUBACK or CONNACK leaves.
// Each names its Gate; with nothing to wait for it goes into the output at once, else it is held,
// and so are those behind it. Thread: confined to the shard. Limits: see HeldReplies; TooMany()
// tells the shard to stop reading.
//
// The way back of an acknowledgement: AckTracker counts the answers of other shards, and calls
// OnAnswered() after the last. OnDurable() then releases each reply whose Gate is open.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/sender.h"

namespace skein::shard::publish {

class Promises final
    : public Module,
      private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable, Tracing> {
 public:
  Promises(Uses uses, Sender* sender, Deliverer* deliverer, AckTracker* tracker)
      : Uses(uses), sender_(*sender), deliverer_(*deliverer), tracker_(*tracker) {
    tracker_.OnClientAnswer([this](const auto& publication) { OnAnswered(publication); });
  }

  void Ack(Connection& connection, const Gate& gate, mqtt::PacketType type, PacketId id,
           mqtt::ReasonCode reason);
  // For a message that is not delivered. cause: its Reason String, if the client takes one; or
  // null.
  void AckRefusal(Connection& connection, mqtt::Ack ack, const char* cause);
  // PUBACK or PUBREC for a message that was delivered; a refusal if gate.refused is set by the time
  // it may leave: the reason code 0x97, or, where there are none, the end of the connection.
  // traced: the message, if a trace is on; it gets the step `answered` when the answer leaves.
  // repeats: see HeldReplies::Reply.
  void AckPublish(Connection& connection, const Gate& gate, Qos qos, PacketId id,
                  mqtt::ReasonCode reason, const mqtt::MessagePtr* traced = nullptr,
                  bool repeats = false);
  // Returns the ordinal by which HeldReplies knows it, 0 if it left at once.
  uint64_t Reply(Connection& connection, const Gate& gate, std::string_view packet);
  // The connection begins to serve when its CONNACK leaves.
  void ReplyConnack(Connection& connection, const Gate& gate, std::string_view packet);

  // Lets go whatever no longer has to wait. A connection whose first reply waits for the disk or
  // for a publication is not looked at until that has moved.
  bool OnDurable(session::Lsn /*durable*/) override {
    if (!ready_.empty() || DiskWaitersAreDue()) ReleaseSome();
    return false;
  }

  // Connections that are to be closed for such a refusal, since last asked.
  bool any_refused() const { return !refused_.empty(); }
  std::vector<SlotAndGeneration> TakeRefused() { return std::exchange(refused_, {}); }

  static bool TooMany(const Connection& connection) {
    return connection.held != nullptr && connection.held->size() >= HeldReplies::kMaxHeld;
  }
  // The client has its CONNACK.
  void BeginServing(Connection& connection);

  void CheckEverything() const override;

 private:
  // Also when closed connections have left more entries than there can be waiters.
  bool DiskWaitersAreDue() const {
    return !for_disk_.empty() &&
           (journal_.durable() != durable_seen_ || for_disk_.size() > connections_.slots());
  }
  // All shards have answered for a client's publication.
  void OnAnswered(const AckTracker::Publication& publication);
  void ReleaseSome();
  // Lists the connection for what its first reply waits for.
  void Await(Connection& connection);
  bool Satisfied(const Gate& gate) const;
  bool MustHold(const Connection& connection, const Gate& gate) const;
  uint64_t Hold(Connection& connection, const Gate& gate, HeldReplies::Reply reply);
  void Release(Connection& connection);
  void RememberRefusal(session::Session& session, PacketId id);
  void RefusePublish(Connection& connection, Qos qos, PacketId id);
  void TraceAnswer(const Connection& connection, const HeldReplies::Reply& reply);

  Sender& sender_;
  Deliverer& deliverer_;
  AckTracker& tracker_;
  std::vector<ConnectionSlot> ready_;  // connections whose first reply may be able to leave
  std::vector<ConnectionSlot> looking_at_;
  // Connections whose first reply waits for a record after durable_seen_.
  std::vector<ConnectionSlot> for_disk_;
  session::Lsn durable_seen_ = {};
  std::vector<SlotAndGeneration> refused_;
};

}  // namespace skein::shard::publish

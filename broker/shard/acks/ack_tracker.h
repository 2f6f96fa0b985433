// Publications that others have to answer for before they can be acknowledged.
//
// Purpose: the one place that knows who has a publication and has not answered: other shards, which
// were sent it (Part), and the shard itself, which still works on it or holds it for a partition
// without an owner. When the last one has answered, whoever waits is told: a reply of a client's
// connection, or a function. Thread: confined to the shard. Limits: its callers': a client has at
// most Receive Maximum publications under way.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "broker/base/ticket_table.h"
#include "broker/shard/acks/hold_queue.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::publish {

// Who wants to know what became of a publish.
struct Asker {
  ShardAddress at;
  AnswerToken token = kNoToken;
};

class AckTracker final : public Module, private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  // What one shard was sent, until it answers.
  struct Part {
    ShardAddress at;       // none: it has answered
    uint64_t sent_at = 0;  // ClusterMap::moves() then
    PartitionSet partitions;
    std::vector<std::string> groups;
    session::PartitionId queue = kNoPartition;  // see DeliveryScope
    // Its link broke. The answer may still come on the next one, so its token is not used again.
    bool abandoned = false;
  };
  // A reply that waits on a connection.
  struct ReplyRef {
    ConnectionSlot slot = UINT32_MAX;  // UINT32_MAX: none
    uint32_t generation = 0;
    uint64_t ordinal = 0;
  };
  struct Publication {
    mqtt::MessagePtr message;
    uint64_t dedup_id = 0;
    uint32_t open = 1;   // answers to come
    uint32_t bytes = 0;  // its part of Postbox::unanswered_bytes
    bool refused = false;
    bool half_delivered = false;  // see Connection
    bool unwanted = false;        // nobody has subscribed to it
    // It is sent from the disk, and again if it is not taken (HintQueue).
    bool stored = false;
    // The link to `client_owner` has ended. Parts that have to wait are refused, since they could
    // arrive after the client's will.
    bool orphaned = false;
    // A will whose client is back. Parts that have to wait are dropped.
    bool overtaken = false;
    NodeNumber client_owner = kNoNode;  // see Dispatcher::Options
    absl::InlinedVector<Part, 1> parts;
    // Who waits:
    ReplyRef reply;
    Asker asker;
    std::function<void(bool refused)> done;
    // A QoS 2 message of a client keeps its packet id taken until then.
    SessionRef publisher;
    PacketId packet_id = 0;

    // It is refused where another would enter the outbox, because its publisher's later messages
    // may take another path (EdgeRouter).
    bool at_edge() const { return client_owner != kNoNode; }
    bool may_wait() const { return !orphaned && !overtaken; }
    bool may_be_stored() const { return !at_edge() && !overtaken; }
  };

  AckTracker(Uses uses, HoldQueue* hold);

  // `handler` is called when all have answered for a publication that a client waits for.
  void OnClientAnswer(std::function<void(const Publication&)> handler) {
    on_client_answer_ = std::move(handler);
  }

  // The opener answers, too: by Leave() or Answered(), or later, as Asked().
  PublicationId Open(const mqtt::MessagePtr& message, uint64_t dedup_id);
  // Null: it is over.
  Publication* Find(PublicationId number) { return publications_.Find(number); }
  Asker Asked(PublicationId number) const { return {cluster_.self(), TokenOf(number, 0)}; }
  // One answer more to come, from this shard.
  Asker Await(PublicationId number) {
    ++At(number).open;
    return Asked(number);
  }
  // Makes the gate wait for one more deferred record. Returns the publication that counts them.
  PublicationId AwaitDeferred(Gate* gate);
  // The opener has done its part: the gate waits for the others, if there are any.
  void Leave(PublicationId number, Gate* gate);

  // Another shard is about to be sent a part: returns the token that it answers with, which is the
  // publication's number and which of its parts (0: the opener's).
  AnswerToken AddPart(PublicationId number, ShardAddress to, const DeliveryScope& scope,
                      const std::vector<std::string>& groups);
  // One of the answers is there.
  void Answered(PublicationId number, bool refused);
  // What is held of it, counted as one answer more to come. Holds until the next call.
  HoldQueue::Entry& Hold(PublicationId number);

  // Tells the asker, once the record is durable.
  void Answer(const Asker& asker, session::Lsn lsn, bool refused, PartitionSet unserved = {});
  // The same for all that the gate waits for.
  void Answer(const Asker& asker, const Gate& gate, PartitionSet unserved = {});
  bool OnDurable(session::Lsn durable) override {
    if (!journal_.settled.empty()) AnswerSettled();
    if (!waiting_.empty()) TellWaiting(durable);
    return false;
  }
  // What a shard says of its part. What it did not serve is held.
  void OnMail(ShardAddress from, PublishDone done);

  // Holds the part's job again, behind this shard's earlier ones for its ordered queue.
  void HoldJob(PublicationId number, const Part& part) {
    hold_.Add(&Hold(number),
              {.partition = part.queue, .text = part.groups.front(), .in_order = true});
  }

  // A peer is gone: what its shards had not answered, in the order of the publications. Each is
  // closed as a part; the caller sees to what was in it, and then calls Answered().
  std::vector<std::pair<PublicationId, Part>> TakePartsOf(NodeNumber peer);

  // Some shard has not answered for the shared group. Looks at every publication.
  bool AwaitsGroup(std::string_view group) const;

  size_t size() const { return publications_.size(); }
  // What the shard counts for each partition is what the publications say. Looks at all of them.
  void CheckInvariants() const override;

 private:
  struct Waiting {
    session::Lsn lsn;
    Asker asker;
    PublishDone done;
  };

  // On the wire, a token is the publication's number in its upper 48 bits, and then the part.
  static constexpr uint64_t kParts = 1U << 16;
  static AnswerToken TokenOf(PublicationId number, size_t part) {
    return AnswerToken{(static_cast<uint64_t>(number) * kParts) + part};
  }
  // The token of the same part, so many publications later.
  static AnswerToken Later(AnswerToken token, uint64_t publications) {
    return AnswerToken{static_cast<uint64_t>(token) + (publications * kParts)};
  }

  Publication& At(PublicationId number);
  void Erase(PublicationId number);
  void OnPartDone(ShardAddress from, const PublishDone& done);
  void AnswerSettled();
  void TellWaiting(session::Lsn durable);
  void Tell(const Asker& asker, PublishDone done);
  void Close(Part* part);
  void Finish(PublicationId number);

  HoldQueue& hold_;
  std::function<void(const Publication&)> on_client_answer_;
  // The numbers begin anywhere: an answer meant for the process before this one finds nothing.
  TicketTable<Publication, PublicationId> publications_;
  std::deque<Waiting> waiting_;  // by lsn
};

}  // namespace skein::shard::publish

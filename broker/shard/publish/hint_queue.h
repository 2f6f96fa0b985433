// Messages for durable sessions whose owner has been gone for a while: hinted handoff.
//
// Purpose: what a partition without a reachable owner was sent waits here, on the disk of the
// publisher's node, and is acknowledged: one dead node stalls nobody for long. When the partition
// has an owner again, whoever that is, the messages go there in the order in which they came, a
// window at a time; each stays until the owner has said that it is durable there. What is published
// meanwhile goes behind them. There is a queue for each partition, and for each shared group whose
// members are all there. In the store a queue is a session with a client id that no client can
// have, in a partition that this shard serves, which is not handed over meanwhile: what is
// published next would overtake the queue. If this node fails, whoever takes that partition sends
// them. Order is not kept for a client that publishes through another node meanwhile.
//
// A node that has started while partitions are offline does not know their routes. It keeps every
// message once, in an *unrouted* queue for all of them. When some are served again the queue makes
// a *pass*: its messages are matched, and sent to those. They stay for the others, until the pass
// that is for all that are left.
//
// Owner: Forwarder. Thread: confined to the shard. Limits: max_outbox_bytes, what is held in memory
// included: whoever has no room is refused before anybody is given the message. kWindow messages of
// a queue are under way.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/session/queue_payloads.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/hint_target.h"

namespace skein::shard::publish {

class HintQueue final : public Module,
                        private Uses<Env, ClusterMap, Journal, Postbox, Quota, Tracing> {
 public:
  static constexpr size_t kWindow = 256;
  // After a refusal a queue rests.
  static constexpr TimeMs kRestMs = 500;

  // For which partition and group; then by age, and in which partition it is kept.
  using Key = std::tuple<session::PartitionId, std::string, uint64_t, session::PartitionId>;
  // Names a message that is under way, for OnAnswer().
  struct Ticket {
    Key key;
    uint64_t queue = 0;  // Queue::id, which is new if the partition has left and returned
    uint64_t sequence = 0;
  };
  // What is to be sent to the partition's owner now.
  struct Hint {
    HintTarget target;  // of an unrouted queue: with the partitions of this pass
    mqtt::MessagePtr message;
    DedupId dedup;
    Ticket ticket;
  };

  explicit HintQueue(Uses uses) : Uses(uses) { budget_.Join(quota_.budgets.node().outbox()); }

  bool RestoreQueue(const session::SessionImage& image) override;

  // So many bytes more could be kept, beside the bytes that this shard holds in memory. Each other
  // shard is taken to hold as many.
  bool HasRoom(uint64_t bytes, uint64_t held) const {
    return !journal_.disk_full() && CanKeep() &&
           budget_.charged() + (held * env_.options.count) + bytes <= env_.limits.max_outbox_bytes;
  }
  // This shard serves a partition that queues can be kept in.
  bool CanKeep() const { return Home() != kNoPartition; }
  // Messages are kept in that partition.
  bool DelaysHandover(session::PartitionId home) override;
  // The partition has another owner, and what is kept there goes along.
  void OnPartitionLeft(session::PartitionId home) override;
  // For the partition's sessions that match, or for one member of a group. Returns the record that
  // has to be durable.
  session::Lsn Put(session::PartitionId partition, std::string_view group,
                   const mqtt::MessagePtr& message, uint64_t dedup_id);
  // For whatever matches in ClusterMap::routes_missing(), but for the groups that have been given
  // it. Returns as Put().
  session::Lsn PutUnrouted(const mqtt::MessagePtr& message, uint64_t dedup_id,
                           std::span<const GroupHash> served_groups);
  // Puts the messages of a queue that was kept elsewhere under that client id, whatever room is
  // left: they were acknowledged. Returns as Put(); none: not CanKeep().
  std::optional<session::Lsn> Adopt(std::string_view client_id,
                                    std::span<const session::StoredDelivery> messages);
  bool empty() const { return queues_.empty(); }
  // Returns true if jobs of the group wait here for that partition.
  bool Has(session::PartitionId partition, std::string_view group) const {
    if (queues_.empty()) return false;
    const auto next = queues_.lower_bound(Key(partition, group, 0, 0));
    return next != queues_.end() && next->second.target.partition == partition &&
           next->second.target.group == group;
  }

  // The next message that can go; false: there is none now.
  bool Next(Hint* hint);
  // A message of an unrouted queue goes to that group in this pass, and so in no later one.
  void NoteGroup(const Ticket& ticket, GroupHash group);
  // refused: it was not taken, or nobody knows. It is sent again.
  void OnAnswer(const Ticket& ticket, bool refused);
  void TakePages();

 private:
  struct UnderWay {
    uint64_t sequence = 0;
    uint64_t cost = 0;
  };
  struct Pass {
    PartitionSet partitions;  // empty: none is under way
    std::vector<GroupHash> groups;
    TimeMs stalled_since = kNever;  // one of the partitions is not served
  };
  struct Queue {
    uint64_t id = 0;
    session::SessionKey key;
    HintTarget target;
    bool sealed = false;  // nothing is added: that would overtake a younger queue, or miss a pass
    Pass pass;
    uint64_t last_sequence = 0;
    uint64_t messages = 0;  // stored, those under way included
    int64_t bytes = 0;      // of them
    session::QueuePayloads payloads{nullptr};
    session::QueueCursor cursor;
    std::deque<session::StoredDelivery> page;  // read, not sent
    std::deque<UnderWay> under_way;
    uint64_t rewind_to = 0;  // refused: all from there on that is left is to be sent again; 0: none
    TimeMs rests_until = 0;
    TimeMs since = 0;  // it is not empty; of one from before a start: since then

    // Nobody else needs a message that has been answered.
    bool is_last_pass() const { return pass.partitions == target.unrouted; }
  };

  static Key KeyOf(const HintTarget& target, const session::SessionKey& key) {
    return {target.partition, target.group, key.number, key.partition};
  }
  // Where messages are added; kNoPartition: nowhere now. It stays the same for as long as it can,
  // so that after a failure one node finds them all, and sends them in order.
  session::PartitionId Home() const;
  // The youngest there is, if any, and if it is in Home().
  Queue& Open(HintTarget target);
  void AppendName(const Queue& queue);
  session::Lsn Append(Queue* queue, const mqtt::MessagePtr& message, std::span<const uint32_t> ids);
  Queue& Add(const session::SessionKey& queue_key, HintTarget target);
  void Close(Queue* queue);
  void Erase(Queue* queue);
  // Sets PartitionView::hinted of these anew.
  void NoteHinted(const PartitionSet& partitions);
  // An unrouted queue and another one have messages for the partition; the other one is older.
  bool IsBehindAnother(const Queue& queue, session::PartitionId partition) const;
  Queue* Find(const Ticket& ticket);
  void Fetch(Queue* queue);
  bool MayGo(Queue* queue);
  // False: no partition of the unrouted queue can take its messages now.
  bool BeginPass(Queue* queue);
  bool ContinuePass(Queue* queue);
  void EndPass(Queue* queue);
  // The next message of a queue that may go; false: it has to be read first, or there is none.
  bool Take(Queue* queue, Hint* hint);
  void DropExpired(Queue* queue);
  void Finish(Queue* queue, uint64_t sequence, uint64_t cost);
  void Count(Queue* queue, int messages, int64_t bytes);
  void NoteSince();
  void Trace(const Queue& queue, const mqtt::Message& message);

  session::QueueBudget budget_;  // outlives the queues
  std::map<Key, Queue> queues_;
  struct Fetched {
    Queue* queue;
    uint64_t last;  // the queue's last sequence at that time
  };
  PageReads<Fetched> pages_{&journal_.queues(),
                            {env_.limits.queue_page_messages, env_.limits.queue_page_bytes}};
  uint64_t next_id_ = 1;
  session::PartitionId home_ = kNoPartition;  // as messages were last added
};

}  // namespace skein::shard::publish

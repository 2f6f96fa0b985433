#include "tests/sim/will_judge.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace skein::sim {
namespace {

// Finds the documented exception that applies to the will of one connection.
class Exceptions {
 public:
  Exceptions(const WillJudge::Rules& rules, const FaultLog& log,
             const std::vector<ConnectionBook>& connections, size_t index)
      : rules_(rules), log_(log), all_(connections), index_(index), own_(connections[index]) {}

  std::optional<WillExcuse> ForLoss() const {
    if (IsOvertaken()) return WillExcuse::kOvertaken;
    if (IsHeld()) return WillExcuse::kHeld;
    if (IsNotStored()) return WillExcuse::kNotStored;
    return std::nullopt;
  }

  std::optional<WillExcuse> ForDelay(const WillJudge::Arrival& arrival) const {
    // The will may have waited in its subscriber's queue for much longer.
    const TimeMs queued_by = std::min(arrival.at, SettledAt());
    // On fast links the owner hears of the next connection in time, and drops the will.
    if (rules_.links_are_slow) {
      if (IsOvertaken()) return WillExcuse::kOvertaken;
      if (IsHeld()) return WillExcuse::kHeld;
      if (IsSentByNewOwner(queued_by)) return WillExcuse::kSentByNewOwner;
      if (IsSentByEdge(queued_by)) return WillExcuse::kSentByEdge;
    }
    if (IsRepeatedToNewSubscriber(arrival)) return WillExcuse::kNewSubscriber;
    if (log_.WasUnavailable(arrival.partition, {own_.closed_at - FaultLog::kSettleMs, queued_by}))
      return WillExcuse::kSubscriberIsOut;
    // The outbox that a failed node has left delays what follows, also for a served session.
    if (arrival.hinted && !log_.WasCalm({own_.closed_at - FaultLog::kSettleMs, own_.closed_at}))
      return WillExcuse::kBehindOutbox;
    return std::nullopt;
  }

 private:
  static Period HandshakeOf(const ConnectionBook& connection) {
    return {connection.asked_at, std::min(connection.accepted_at, connection.closed_at)};
  }

  // No later fault concerns the will.
  TimeMs SettledAt() const { return log_.SettledAt(own_.closed_at); }

  // Returns the time of the client's next CONNACK, or kNever.
  TimeMs ReturnedAt() const {
    for (size_t next = index_ + 1; next < all_.size(); ++next) {
      if (all_[next].accepted_at != kNever) return all_[next].accepted_at;
    }
    return kNever;
  }

  bool MayBeServedWithoutOwner(const ConnectionBook& connection) const {
    const Period handshake = HandshakeOf(connection);
    const bool waited_out = handshake.to - handshake.from >= WillJudge::kOwnerPatienceMs;
    // In a calm cluster with fast links, an owner that does not answer is the broker's own fault.
    const bool has_cause = rules_.links_are_slow ||
                           !log_.WasCalm({handshake.from - FaultLog::kSettleMs, handshake.to});
    return (waited_out && has_cause) ||
           log_.WasCutOff(connection.edge, connection.partition, handshake);
  }

  // The broker can serve that CONNECT late, and then takes it for the client's newest.
  bool FollowsAbandonedConnect(size_t index) const {
    return index > 0 && all_[index - 1].abandoned && all_[index - 1].accepted_at == kNever &&
           !rules_.all_is_planned;
  }

  // The first connection that the owner grants has waited for the will, and ends the search.
  bool IsOvertaken() const {
    if (own_.durable) return false;
    if (FollowsAbandonedConnect(index_)) return true;
    for (size_t next = index_ + 1; next < all_.size(); ++next) {
      const ConnectionBook& later = all_[next];
      if (SettledAt() < later.asked_at) return false;
      if (FollowsAbandonedConnect(next) || MayBeServedWithoutOwner(later)) return true;
      // The owner grants the client id without hearing of a will whose edge it does not reach.
      if (log_.WasCutOff(own_.edge, own_.partition, HandshakeOf(later))) return true;
      // The owner may not have heard yet of a connection that was served without it.
      if (later.accepted_at != kNever) return MayBeServedWithoutOwner(own_);
    }
    return false;
  }

  // These wills are not retained, so only those of durable sessions are held.
  // The broker may end a connection after its client has left it, but not after the next CONNACK.
  bool IsHeld() const {
    if (!rules_.holds_wills || !own_.durable || ReturnedAt() == kNever) return false;
    const Period open = {own_.asked_at, ReturnedAt()};
    if (log_.WasDrained(own_.edge, own_.partition, open)) return true;
    // A node that has been cut off sends its clients away too, until it has caught up.
    const size_t node = log_.OwnerAt(own_.partition, own_.asked_at);
    return (own_.sent_away || own_.abandoned) &&
           (log_.LackedLink(own_.edge, open) || log_.LackedLink(node, open) ||
            log_.LackedStore(own_.edge, open) || log_.LackedStore(node, open) ||
            log_.LackedRoutes(node, open));
  }

  // Each new owner stores the will again, so only the time just before the failure counts.
  bool IsNotStored() const {
    const TimeMs failed_at = log_.EndOf(own_.edge, own_.asked_at);
    if (own_.durable || rules_.all_is_planned || failed_at == kNever) return false;
    if (SettledAt() < failed_at) return false;
    const Period before = {failed_at - FaultLog::kSettleMs, failed_at - 1};
    return own_.asked_at > before.from || !log_.WasCalm(before);
  }

  // The edge cannot know whether the owner has granted a later connection meanwhile.
  bool IsSentByEdge(TimeMs queued_by) const {
    return !own_.durable &&
           log_.WasCutOff(own_.edge, own_.partition, {own_.closed_at + rules_.hold_ms, queued_by});
  }

  // A transient client's CONNACK does not wait until the copies have the end of its last will.
  bool IsSentByNewOwner(TimeMs queued_by) const {
    if (own_.durable || ReturnedAt() == kNever) return false;
    const Period reconnect = {own_.closed_at, ReturnedAt() + FaultLog::kSettleMs};
    return log_.WasTakenAcrossCut(own_.partition, reconnect, queued_by);
  }

  // Only a subscriber that has had the first attempt recognises the repeat.
  bool IsRepeatedToNewSubscriber(const WillJudge::Arrival& arrival) const {
    return arrival.subscribed_event > own_.closed_event &&
           log_.HasLostOwner(own_.partition, {own_.closed_at, arrival.at});
  }

  const WillJudge::Rules& rules_;
  const FaultLog& log_;
  const std::vector<ConnectionBook>& all_;
  const size_t index_;
  const ConnectionBook& own_;
};

bool IsDue(const ConnectionBook& connection) {
  return connection.watched && connection.closed_at != kNever &&
         connection.farewell == ConnectionBook::Farewell::kNone;
}

}  // namespace

const char* NameOf(WillExcuse excuse) {
  switch (excuse) {
    case WillExcuse::kOvertaken:
      return "overtaken";
    case WillExcuse::kHeld:
      return "held";
    case WillExcuse::kNotStored:
      return "not stored";
    case WillExcuse::kSentByEdge:
      return "sent by the edge";
    case WillExcuse::kSentByNewOwner:
      return "sent by a new owner";
    case WillExcuse::kNewSubscriber:
      return "new subscriber";
    case WillExcuse::kBehindOutbox:
      return "behind an outbox";
    case WillExcuse::kSubscriberIsOut:
      return "subscriber unavailable";
  }
  return "?";
}

void WillCounts::Add(const WillCounts& other) {
  judged += other.judged;
  for (const auto& [excuse, count] : other.excused)
    excused[excuse] += count;
}

std::string WillCounts::Describe() const {
  size_t total = 0;
  std::string list;
  for (const auto& [excuse, count] : excused) {
    total += count;
    list += (list.empty() ? " (" : ", ") + std::to_string(count) + " " + NameOf(excuse);
  }
  return std::to_string(judged) + " wills judged, " + std::to_string(total) + " excused" + list +
         (list.empty() ? "" : ")");
}

void WillJudge::Open(int client, ConnectionBook connection) {
  clients_[client].push_back(std::move(connection));
}

void WillJudge::Received(const std::string& will, Arrival arrival) {
  arrivals_[will].push_back(std::move(arrival));
}

std::vector<std::string> WillJudge::Judge(const Rules& rules, const FaultLog& log) {
  std::vector<std::string> broken;
  const auto complain = [&](std::optional<WillExcuse> excuse, const std::string& complaint) {
    if (excuse) {
      ++counts_.excused[*excuse];
    } else {
      broken.push_back(complaint);
    }
  };
  for (const auto& [client, connections] : clients_) {
    for (size_t index = 0; index < connections.size(); ++index) {
      const ConnectionBook& connection = connections[index];
      if (connection.will.empty()) continue;
      const std::string will = "will " + connection.will;
      std::vector<Arrival>& arrivals = arrivals_[connection.will];
      const bool taken_back = connection.farewell == ConnectionBook::Farewell::kCarriedOut;
      if (IsDue(connection) || (taken_back && connection.watched) || !arrivals.empty())
        ++counts_.judged;
      if (taken_back && !arrivals.empty()) broken.push_back(will + " after DISCONNECT 0x00");
      const Exceptions exceptions(rules, log, connections, index);
      if (IsDue(connection) && arrivals.empty())
        complain(exceptions.ForLoss(), will + " was never published");
      // The broker takes an abandoned CONNECT that comes late for the client's newest.
      if (connection.accepted_at == kNever) continue;
      for (Arrival& arrival : arrivals) {
        if (std::cmp_less_equal(arrival.newest[client], index + 1)) continue;
        complain(exceptions.ForDelay(arrival),
                 arrival.subscriber + " got " + will + " after a message of a later connection");
      }
    }
  }
  return broken;
}

}  // namespace skein::sim

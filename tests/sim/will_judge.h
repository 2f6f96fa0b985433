// Judges that each will is published when it is due, and before its client's next messages.
//
// Purpose: a will that is lost or late breaks the run, unless an exception of docs/guarantees.md
// applies. That is decided from what the clients saw and from the FaultLog. Thread: confined to the
// run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/base/types.h"
#include "tests/sim/fault_log.h"

namespace skein::sim {

// One connection, as its client saw it.
struct ConnectionBook {
  enum class Farewell : uint8_t {
    kNone,
    kSent,        // DISCONNECT 0x00, which the broker may not have read
    kCarriedOut,  // the broker has read it
  };

  size_t edge = 0;       // the node that it was made to
  size_t partition = 0;  // of its client id
  bool durable = false;
  std::string will = {};        // the payload; empty: none is judged
  TimeMs asked_at = 0;          // CONNECT
  TimeMs accepted_at = kNever;  // CONNACK
  TimeMs closed_at = kNever;
  bool watched = false;                // at its CONNACK, a durable session had subscribed to wills
  uint64_t closed_event = UINT64_MAX;  // closed_at, in the order of Books::Next()
  bool sent_away = false;              // the broker has sent DISCONNECT
  bool abandoned = false;              // the client left it open, and connected again
  Farewell farewell = Farewell::kNone;
};

enum class WillExcuse : uint8_t {
  kOvertaken,        // lost or late: the next connection could not wait for the will
  kHeld,             // lost or late: the broker sent its client away, and the client has returned
  kNotStored,        // lost: the client's node failed before the will was stored
  kSentByEdge,       // late: the client's node gave up waiting for the owner
  kSentByNewOwner,   // late: a broken link kept the will's end from the partition's next owner
  kNewSubscriber,    // late: a failover has repeated it, and its first attempt had no subscriber
  kBehindOutbox,     // late: an outbox had messages for the subscriber's session
  kSubscriberIsOut,  // late: the subscriber's session was unavailable
};
const char* NameOf(WillExcuse excuse);

struct WillCounts {
  size_t judged = 0;                     // wills that were due, taken back or received
  std::map<WillExcuse, size_t> excused;  // those of them that were lost or late

  void Add(const WillCounts& other);
  // "12 wills judged, 3 excused (2 overtaken, 1 held)"
  std::string Describe() const;
};

class WillJudge {
 public:
  // A transient client gets its CONNACK after so long, even without the owner's answer.
  static constexpr TimeMs kOwnerPatienceMs = 1'000;

  struct Rules {
    bool all_is_planned = false;  // nothing fails in the run
    bool links_are_slow = false;  // mail can take seconds on a link that is up
    bool holds_wills = false;     // `cluster.hold_wills_ms` is set
    TimeMs hold_ms = 0;           // Limits::hold_ms
  };
  // A subscriber's first copy of a will.
  struct Arrival {
    std::string subscriber;
    size_t partition = 0;  // of the subscriber's session
    TimeMs at = 0;
    std::map<int, int> newest = {};  // by client: the newest connection that it has heard from
    bool hinted = false;             // see SessionBook
    uint64_t subscribed_event = 0;   // its SUBACK, in the order of Books::Next()
  };

  // A client's connections are numbered from 1.
  void Open(int client, ConnectionBook connection);
  ConnectionBook& last(int client) { return clients_.at(client).back(); }
  void Received(const std::string& will, Arrival arrival);

  // Returns the broken promises. Call it once, when the cluster has settled.
  std::vector<std::string> Judge(const Rules& rules, const FaultLog& log);
  const WillCounts& counts() const { return counts_; }

 private:
  std::map<int, std::vector<ConnectionBook>> clients_;
  std::map<std::string, std::vector<Arrival>> arrivals_;  // by will
  WillCounts counts_;
};

}  // namespace skein::sim

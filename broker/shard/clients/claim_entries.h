// What the owner of a partition knows of the transient connections with its client ids.
//
// Purpose: the table of ClientRegistry, and the questions that it asks about one client id. Thread:
// confined to the shard. Limits: each question visits the entries of that id.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "broker/session/last_seen.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard::clients {

struct ClaimEntry {
  enum class State : uint8_t {
    kWaiting,   // it is the youngest
    kGranted,   // and was told so
    kRejected,  // it may come again with a later time
    kEvicted,
    kEnding,  // its will is on its way
    kExpired  // ended without its edge's word
  };

  ShardAddress edge;
  ClaimId id = 0;
  std::string user_name;
  mqtt::MessagePtr will;
  std::unique_ptr<ClientOrigin> origin;  // null: presence is not reported
  TimeMs connected_at = 0;
  // Of a connection whose claim never came: an older connection that seems to live is no successor.
  TimeMs unclaimed_since = 0;
  TimeMs ended_at = kNever;  // or was succeeded
  session::Lsn lsn = {};     // of the end of a durable session that it replaces
  uint64_t persisted = 0;    // the number of its key, see PersistedWills
  State state = State::kRejected;
  bool any_session = false;
  bool doubtful = false;  // its link has ended since it was said
  bool released = false;
  bool will_allowed = false;  // by the edge, when the connection ended
  bool overtaken = false;     // a later connection has been served, so no will may follow
  bool will_sent = false;
  WillLoginPtr will_login = {};

  bool holds() const { return state <= State::kGranted; }
  bool ended() const { return state >= State::kEnding; }
  session::LastSeen LostWithNode(TimeMs now) const {
    session::LastSeen seen{.connected_at = connected_at, .at = connected_at, .node = edge.node()};
    if (origin != nullptr) {
      seen.address = origin->address;
      seen.listener = origin->listener;
    }
    seen.MarkNodeLost(std::min(ended_at, now));
    return seen;
  }
};

using ClaimEntries = std::multimap<std::string, ClaimEntry>;  // by client id

// These return end() if there is none.
template <class Test>
ClaimEntries::iterator FindClaimIf(ClaimEntries& entries, const std::string& client_id, Test test) {
  const auto [first, last] = entries.equal_range(client_id);
  const auto found = std::find_if(first, last, [&](const auto& each) { return test(each.second); });
  return found == last ? entries.end() : found;
}

inline ClaimEntries::iterator FindClaim(ClaimEntries& entries, const std::string& client_id,
                                        ClaimId id) {
  return FindClaimIf(entries, client_id, [id](const ClaimEntry& each) { return each.id == id; });
}

inline ClaimEntries::iterator FindHolder(ClaimEntries& entries, const std::string& client_id) {
  return FindClaimIf(entries, client_id, [](const ClaimEntry& each) { return each.holds(); });
}

inline bool IsGrantedSince(ClaimEntries& entries, const std::string& client_id, TimeMs since) {
  const auto holder = FindHolder(entries, client_id);
  return holder != entries.end() && holder->second.state == ClaimEntry::State::kGranted &&
         holder->second.connected_at >= since;
}

inline void MarkOvertaken(ClaimEntries& entries, const std::string& client_id, ClaimId served) {
  for (auto [each, last] = entries.equal_range(client_id); each != last; ++each)
    each->second.overtaken = each->second.id != served;
}

// Returns the claim that waits while an older connection's will is under way, or null.
inline const ClaimEntry* FindBehindWill(ClaimEntries& entries, const std::string& client_id) {
  const auto holder = FindHolder(entries, client_id);
  if (holder == entries.end() || holder->second.state != ClaimEntry::State::kWaiting)
    return nullptr;
  const auto is_under_way = [](const ClaimEntry& each) {
    return each.state == ClaimEntry::State::kEnding && each.will_sent;
  };
  return FindClaimIf(entries, client_id, is_under_way) == entries.end() ? nullptr : &holder->second;
}

}  // namespace skein::shard::clients

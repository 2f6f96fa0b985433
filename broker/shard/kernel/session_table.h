// The sessions of one shard, by slot and by client id.
//
// Purpose: stable objects behind small reusable numbers, so that subscriptions and timers hold four
// bytes instead of pointers that could dangle. Thread: confined to the shard. Limits:
// Limits::max_sessions; the callers ask before they create.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "broker/routing/text_index.h"
#include "broker/session/session.h"

namespace skein::shard {

// A session that may be gone when it is looked for.
struct SessionRef {
  SessionSlot slot = kNoSession;
  uint64_t token = 0;
};

class SessionTable {
 public:
  // place: no other table in the cluster has it; so no two sessions have the same token.
  explicit SessionTable(uint16_t place) : next_token_((uint64_t{place} << 48) + 1) {}

  session::Session& Create(std::string client_id, session::PartitionId partition);
  void Erase(
      session::Session& session);  // subscriptions, queue and timer are the caller's to clear first

  void Prefetch(std::string_view client_id) const { index_.Prefetch(client_id); }
  session::Session* Find(std::string_view client_id);
  session::Session* Find(const SessionRef& ref);
  const session::Session* Find(std::string_view client_id) const;
  const session::Session* Find(const SessionRef& ref) const;
  session::Session& operator[](SessionSlot slot) { return *sessions_[slot]; }
  const session::Session& operator[](SessionSlot slot) const { return *sessions_[slot]; }
  size_t size() const { return index_.size(); }
  size_t slots() const { return sessions_.size(); }
  // Null: the slot is free.
  session::Session* At(SessionSlot slot) { return sessions_[slot].get(); }
  const session::Session* At(SessionSlot slot) const { return sessions_[slot].get(); }

  // Those with client ids of the partition; no other session is touched.
  std::vector<SessionRef> Of(session::PartitionId partition) const;

  // For listings: an index by client id of the sessions in the slots below ordered_slots(). It is
  // built by Order(), and dropped when keeping it has cost more since then than building it anew.
  struct ByClientId {
    using is_transparent = void;
    static std::string_view Of(std::string_view id) { return id; }
    static std::string_view Of(const session::Session* session) { return session->client_id(); }
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return Of(a) < Of(b);
    }
  };
  const absl::btree_set<const session::Session*, ByClientId>& ordered() const { return ordered_; }
  size_t ordered_slots() const { return ordered_slots_; }
  void Order(size_t more_slots) const;

  // All sessions, for shutdown and inspection.
  template <typename F>
  void ForEach(F visit) {
    for (auto& session : sessions_) {
      if (session != nullptr) visit(*session);
    }
  }

 private:
  void KeepOrder(const session::Session& session, bool comes);

  std::vector<std::unique_ptr<session::Session>> sessions_;
  std::vector<uint8_t> partitions_;  // by slot
  std::vector<SessionSlot> free_;
  routing::TextIndex index_;  // slots by client id
  uint64_t next_token_;
  mutable absl::btree_set<const session::Session*, ByClientId> ordered_;
  mutable size_t ordered_slots_ = 0;
  mutable size_t changes_since_order_ = 0;
};

}  // namespace skein::shard

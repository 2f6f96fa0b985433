// What other threads hand to a shard.
//
// Purpose: one place for what comes from neither a socket nor another shard of the node: events of
// the cluster with the mail of peers, verdicts of authenticators, access rules, the broker's own
// messages. The shard takes all of it once a turn and is woken for it. Owner: Shard. Thread: as the
// sections say. Limits: what peers brought is counted, and whoever brings more stops reading (see
// topology/peers.h); a connection has one verdict at most under way; rules and own messages that
// were not taken yet are replaced.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/authenticator.h"
#include "broker/base/mutex.h"
#include "broker/net/event_loop.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/definitions.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/sys_topics.h"

namespace skein::shard {

class Inbox {
 public:
  struct AuthAnswer {
    ConnectionSlot slot;
    uint32_t generation;
    auth::Decision decision;
  };
  struct Contents {
    std::vector<PeerEvent> peer_events;
    std::vector<OwnMessage> own_messages;
    // Others than before; null: everything is allowed.
    std::optional<std::shared_ptr<const auth::AccessRules>> rules;
    std::shared_ptr<const Definitions> definitions;  // null: they stay
    bool users_changed = false;
    std::vector<AuthAnswer> auth_answers;
    std::vector<AnsweredTopic> topic_replies;
    std::vector<auth::TopicRecheck> topic_rechecks;
    std::vector<net::Fd> connectors;  // their new connections
  };

  explicit Inbox(net::EventLoop* loop) : loop_(*loop) {}

  // --- any thread
  void AddPeerEvent(PeerEvent event);
  void AddAuthAnswer(AuthAnswer answer);
  void AddTopicReply(AnsweredTopic reply);
  void AddTopicRecheck(const auth::TopicRecheck& order);
  void AddConnector(net::Fd fd);
  void SetOwnMessages(std::vector<OwnMessage> messages);
  void SetRules(std::shared_ptr<const auth::AccessRules> rules);
  void NoteUsersChanged();
  // One thread at a time, which then calls AwaitDefinitions().
  void SetDefinitions(std::shared_ptr<const Definitions> definitions);
  void AwaitDefinitions() { definitions_waiting_.wait(true); }
  // Until the running shard goes by what SetRules() gave it last.
  void AwaitRules() { rules_waiting_.wait(true); }
  // Bytes that peers brought and the shard has not handled yet.
  size_t peer_backlog() const { return peer_backlog_.load(std::memory_order_relaxed); }

  // --- the shard's thread
  bool empty() const { return !waiting_.load(std::memory_order_acquire); }
  // peer_events: these too; else they wait.
  Contents Take(bool peer_events);
  // An event that was taken does not count any more.
  void OnHandled(const PeerEvent& event) {
    peer_backlog_.fetch_sub(BytesOf(event), std::memory_order_relaxed);
  }
  // The shard goes by the rules that it took.
  void OnRulesApplied();
  void OnDefinitionsApplied();

 private:
  static size_t BytesOf(const PeerEvent& event) {
    const auto* const passed = std::get_if<PassedMail>(&event);
    return passed == nullptr ? 0 : passed->bytes;
  }
  // Notes under the lock that there is something, then wakes the shard.
  template <class Change>
  void Put(Change change) {
    {
      MutexLock lock(mutex_);
      change(&contents_);
      waiting_.store(true, std::memory_order_release);
    }
    loop_.Wake();
  }

  net::EventLoop& loop_;
  Mutex mutex_;
  Contents contents_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> waiting_{false};  // there are some
  std::atomic<bool> rules_waiting_{false};
  std::atomic<bool> definitions_waiting_{false};
  std::atomic<size_t> peer_backlog_{0};
};

}  // namespace skein::shard

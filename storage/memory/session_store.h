// The in-memory twin of the session store.
//
// Purpose: the same contract as a store on disk, without the disk: applies records to sessions and
// yields them, and their queues, in pages. A commit is durable at once. Used by a node that keeps
// nothing, and inside the store of the tests' harness. Thread: confined to its shard, like the
// port. Limits: none of its own; it holds what the shard's limits let in.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/session/store.h"

namespace skein::storage {

// A session as its records tell it.
struct MemorySession {
  session::SessionImage image;  // but for subscriptions and what it says of the queue
  std::map<std::string, routing::SubscriptionOptions> subscriptions;
  std::map<std::string, std::string> replays;         // filter -> session::ReplayMark::after
  std::map<std::string, std::string> readers;         // filter -> session::Subscribed::reader
  std::map<uint64_t, session::StoredDelivery> queue;  // by sequence; also what is in flight
};

// What a page of sessions has to tell of it.
session::SessionImage Describe(const MemorySession& session);

class MemorySessionStore final : public session::SessionStore {
 public:
  explicit MemorySessionStore(std::function<void()> wake = {}) : wake_(std::move(wake)) {}

  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body) override;
  session::Lsn Skip() override { return ++last_; }
  session::Lsn AppendRetained(const mqtt::MessagePtr&) override { return ++last_; }
  bool Cancel(session::Lsn) override { return false; }
  void Commit() override { durable_ = last_; }
  session::Lsn durable() const override { return durable_; }
  bool full() const override { return false; }
  bool shares_payloads() const override { return true; }
  void ReadQueue(const session::QueueRead& request) override;
  void TakePages(std::vector<session::QueuePage>* pages) override;
  void ReadSessions(const session::SessionRead& request) override;
  void TakeSessions(std::vector<session::SessionPage>* pages) override;
  void ReadEntries(const session::EntryRead& request) override;
  void TakeEntries(std::vector<session::EntryPage>* pages) override;

  const std::map<session::SessionKey, MemorySession>& sessions() const { return sessions_; }

 private:
  session::QueuePage Read(const session::QueueRead& request) const;
  void ReadScheduled(const session::QueueRead& request, session::QueuePage* page) const;
  session::SessionPage Read(const session::SessionRead& request) const;
  session::EntryPage Read(const session::EntryRead& request) const;

  const std::function<void()> wake_;
  std::map<session::SessionKey, MemorySession> sessions_;
  std::map<session::PartitionId, uint64_t> highest_;  // number of a session
  std::deque<session::QueueRead> queue_reads_;
  std::deque<session::SessionRead> session_reads_;
  std::map<std::pair<session::PartitionId, session::EntryName>, session::StoredEntry> entries_;
  std::deque<session::EntryRead> entry_reads_;
  session::Lsn last_ = {};
  session::Lsn durable_ = {};
};

}  // namespace skein::storage

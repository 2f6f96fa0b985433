#include "storage/rocksdb/state_reader.h"

#include <pthread.h>

#include <chrono>
#include <utility>

#include <rocksdb/perf_level.h>
#include <rocksdb/snapshot.h>

#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/partition_copy.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/session_page.h"
#include "storage/rocksdb/shard_link.h"
#include "storage/rocksdb/shared_logs.h"
#include "storage/rocksdb/store_stats.h"

namespace skein::storage {
namespace {

// Of one shard before it is another's turn.
constexpr size_t kReadsInARow = 16;

}  // namespace

StateReader::StateReader(const Parts& parts)
    : parts_(parts), asked_(parts.links->size()), thread_([this] { Run(); }) {}

StateReader::~StateReader() {
  stop_.store(true);
  signal_.Raise();
  thread_.join();
}

void StateReader::Ask(ShardId shard, const session::QueueRead& request) {
  {
    MutexLock lock(mutex_);
    (request.after == session::kNoLsn ? asked_[shard].old_queues : asked_[shard].queues)
        .push_back(request);
  }
  waiting_.fetch_add(1);
  signal_.Raise();
}

void StateReader::Ask(ShardId shard, const replication::PayloadRead& request) {
  {
    MutexLock lock(mutex_);
    asked_[shard].payloads.push_back(request);
  }
  signal_.Raise();
}

void StateReader::Ask(ShardId shard, const replication::FramesRead& request) {
  {
    MutexLock lock(mutex_);
    asked_[shard].frames.push_back(request);
  }
  signal_.Raise();
}

void StateReader::Ask(ShardId shard, const session::SessionRead& request) {
  MutexLock lock(mutex_);
  asked_[shard].sessions.push_back({request, nullptr});
  waiting_.fetch_add(1);
}

void StateReader::Ask(ShardId shard, const session::EntryRead& request) {
  MutexLock lock(mutex_);
  asked_[shard].entries.push_back({request, nullptr});
  waiting_.fetch_add(1);
}

void StateReader::Ask(ShardId shard, const replication::StateRead& request) {
  MutexLock lock(mutex_);
  Asked& asked = asked_[shard];
  asked.states.push_back({request, request.from.empty() ? nullptr : asked.copied, false});
  waiting_.fetch_add(1);
}

namespace {

// Notes those that wait for a snapshot. True: there are some.
template <class Requests>
bool Note(Requests* requests) {
  bool any = false;
  for (auto& asked : *requests) {
    if (asked.snapshot == nullptr) any = asked.noted = true;
  }
  return any;
}

template <class Requests, class Snapshot>
void Give(const Snapshot& snapshot, session::Lsn applied, const SharedLogs& logs,
          Requests* requests) {
  for (auto& asked : *requests) {
    if (asked.snapshot == nullptr && asked.noted && asked.request.after <= applied &&
        (asked.request.partition == session::kNodeEntries ||
         !logs.installing(asked.request.partition)))
      asked.snapshot = snapshot;
  }
}

// The first one, if it can be answered now.
template <class Requests>
void TakeFirst(Requests* from, Requests* to) {
  if (from->empty() || from->front().snapshot == nullptr) return;
  to->push_back(std::move(from->front()));
  from->pop_front();
}

}  // namespace

bool StateReader::NoteWanted() {
  if (!waiting()) return false;
  MutexLock lock(mutex_);
  bool any = false;
  for (Asked& asked : asked_) {
    any |= Note(&asked.sessions);
    any |= Note(&asked.entries);
    any |= Note(&asked.states);
  }
  return any;
}

void StateReader::Applied(const Snapshot& snapshot) {
  if (!waiting()) return;
  if (snapshot != nullptr) {
    MutexLock lock(mutex_);
    for (size_t shard = 0; shard < asked_.size(); ++shard) {
      const session::Lsn applied = (*parts_.links)[shard]->applied();
      Give(snapshot, applied, *parts_.shared, &asked_[shard].sessions);
      Give(snapshot, applied, *parts_.shared, &asked_[shard].entries);
      Give(snapshot, applied, *parts_.shared, &asked_[shard].states);
    }
  }
  signal_.Raise();
}

void StateReader::Run() {
  pthread_setname_np(pthread_self(), "state-reader");
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);  // else it counts each comparison of keys
  while (!stop_.load()) {
    if (!ServeSome()) signal_.Wait(std::chrono::seconds(1));
  }
}

bool StateReader::ServeSome() {
  bool any = false;
  for (size_t shard = 0; shard < parts_.links->size() && !stop_.load(); ++shard) {
    Asked ready = TakeReady(shard);
    if (ready.queues.empty() && ready.sessions.empty() && ready.states.empty() &&
        ready.payloads.empty() && ready.entries.empty() && ready.frames.empty())
      continue;
    any = true;
    ShardLink* const link = (*parts_.links)[shard].get();
    for (replication::PayloadRead& read : ready.payloads) {
      read.payload = parts_.states->payloads()->Read(read.id, nullptr);
      link->payloads.Put(std::move(read));
    }
    if (!ready.queues.empty()) Serve(ready.queues, link);
    for (const auto& asked : ready.sessions)
      link->session_pages.Put(
          ReadSessionPage(parts_.database, asked.snapshot->snapshot(), asked.request));
    for (const auto& asked : ready.entries)
      link->entry_pages.Put(
          ReadEntryPage(parts_.database, asked.snapshot->snapshot(), asked.request));
    for (const auto& asked : ready.states)
      Serve(asked, shard);
    for (const replication::FramesRead& request : ready.frames)
      link->frames.Put(ReadStoredFrames(parts_.database, request));
    link->Wake();
  }
  return any;
}

StateReader::Asked StateReader::TakeReady(size_t shard) {
  const session::Lsn applied = (*parts_.links)[shard]->applied();
  Asked ready;
  MutexLock lock(mutex_);
  Asked& asked = asked_[shard];
  for (auto* const from : {&asked.old_queues, &asked.queues}) {
    for (size_t left = kReadsInARow; left > 0 && !from->empty() && from->front().after <= applied;
         --left) {
      ready.queues.push_back(from->front());
      from->pop_front();
    }
  }
  ready.payloads.swap(asked.payloads);
  ready.frames.swap(asked.frames);
  TakeFirst(&asked.sessions, &ready.sessions);
  TakeFirst(&asked.entries, &ready.entries);
  TakeFirst(&asked.states, &ready.states);
  if (!ready.states.empty()) asked.copied = ready.states.back().snapshot;
  waiting_.fetch_sub(ready.queues.size() + ready.sessions.size() + ready.entries.size() +
                     ready.states.size());
  return ready;
}

void StateReader::Serve(const std::deque<session::QueueRead>& asked, ShardLink* link) {
  const std::vector<session::QueueRead> requests(asked.begin(), asked.end());
  std::vector<session::QueuePage> pages(requests.size());
  const absl::Status status = parts_.states->ReadPages(requests, pages);
  if (!status.ok()) parts_.database->Fail("reading a queue", status.ToString());
  StoreStats::Add(&parts_.stats->pages_read, pages.size());
  for (session::QueuePage& page : pages)
    link->queue_pages.Put(std::move(page));
}

void StateReader::Serve(const AtOnce<replication::StateRead>& asked, size_t shard) {
  replication::StatePart part =
      ReadStatePart(parts_.database, asked.snapshot->snapshot(), asked.request);
  if (part.next.empty()) {
    MutexLock lock(mutex_);
    asked_[shard].copied.reset();  // another shard may still read the same snapshot
  }
  (*parts_.links)[shard]->state_parts.Put(std::move(part));
}

}  // namespace skein::storage

#include "storage/memory/session_store.h"

#include <algorithm>
#include <variant>

namespace skein::storage {

using session::SessionImage;
using session::StoredDelivery;

namespace {

session::PackedLastSeen Packed(const session::LastSeen* seen) {
  return seen == nullptr ? session::PackedLastSeen() : session::PackedLastSeen(*seen);
}

// One overload a record.
struct Apply {
  MemorySession& session;

  void operator()(const session::Connected& record) const {
    SessionImage& image = session.image;
    image.client_id = record.client_id;
    image.user_name = record.user_name;
    image.account = record.account;
    image.of_stream = record.of_stream;
    image.expiry_seconds = record.expiry_seconds;
    image.version = record.version;
    image.will = record.will;
    image.will_due = kNever;
    image.disconnected_at = kNever;
    image.last_seen = Packed(record.last_seen.get());
  }
  void operator()(const session::Disconnected& record) const {
    SessionImage& image = session.image;
    image.disconnected_at = record.at;
    image.last_seen = Packed(record.last_seen.get());
    image.expiry_seconds = record.expiry_seconds;
    image.will_due = record.will_due;
    if (record.will_due == kNever) image.will.reset();
  }
  void operator()(const session::WillDone&) const {
    session.image.will.reset();
    session.image.will_due = kNever;
  }
  void operator()(const session::Ended&) const {}  // Append() erases the session
  void operator()(const session::Subscribed& record) const {
    session.subscriptions[std::string(record.filter)] = record.options;
    session.replays.erase(std::string(record.filter));
    if (record.replay_after) session.replays.emplace(record.filter, *record.replay_after);
    session.readers.erase(std::string(record.filter));
    if (!record.reader.empty()) session.readers.emplace(record.filter, record.reader);
  }
  void operator()(const session::Unsubscribed& record) const {
    session.subscriptions.erase(std::string(record.filter));
    session.readers.erase(std::string(record.filter));
    session.replays.erase(std::string(record.filter));
  }
  void operator()(const session::Enqueued& record) const {
    StoredDelivery& stored = session.queue[record.sequence];
    stored.sequence = record.sequence;
    stored.message = record.message;
    stored.subscription_ids.assign(record.subscription_ids.begin(), record.subscription_ids.end());
    stored.qos = record.qos;
    stored.retain = record.retain;
    stored.packet_id = record.packet_id;
    stored.share = record.share;
    stored.of_queue = record.of_queue;
    stored.cost = record.cost();
    session.image.last_sequence = std::max(session.image.last_sequence, record.sequence);
  }
  void operator()(const session::Sent& record) const {
    if (StoredDelivery* stored = Find(record.sequence)) {
      stored->packet_id = record.packet_id;
      stored->delivery = record.delivery;
    }
  }
  void operator()(const session::Released& record) const {
    if (StoredDelivery* stored = Find(record.sequence)) {
      stored->released = true;
      stored->message = mqtt::MessagePtr();
    }
  }
  void operator()(const session::Completed& record) const { session.queue.erase(record.sequence); }
  void operator()(const session::DroppedOldest& record) const {
    const auto end = session.queue.lower_bound(record.below);
    for (auto entry = session.queue.begin(); entry != end;)
      entry = entry->second.packet_id == 0 ? session.queue.erase(entry) : std::next(entry);
  }
  void operator()(const session::Erased& record) const {
    if (StoredDelivery* stored = Find(record.sequence)) *stored = {.sequence = record.sequence};
  }
  void operator()(const session::NextPacketId& record) const {
    session.image.next_packet_id = record.packet_id;
  }
  void operator()(const session::InboundTaken& record) const {
    (*this)(session::InboundReleased{record.packet_id});
    session.image.inbound.push_back(record);
  }
  void operator()(const session::InboundReleased& record) const {
    std::erase_if(session.image.inbound, [&](const session::InboundTaken& taken) {
      return taken.packet_id == record.packet_id;
    });
  }
  void operator()(const session::PutEntry&) const {}  // these two are of no session
  void operator()(const session::EraseEntry&) const {}

  StoredDelivery* Find(uint64_t sequence) const {
    const auto found = session.queue.find(sequence);
    return found == session.queue.end() ? nullptr : &found->second;
  }
};

}  // namespace

SessionImage Describe(const MemorySession& session) {
  SessionImage image = session.image;
  for (const auto& [filter, options] : session.subscriptions) {
    if (const auto reader = session.readers.find(filter); reader != session.readers.end()) {
      image.readers.push_back(session::DecodeStreamReader(filter, options, reader->second).value());
    } else {
      image.subscriptions.emplace_back(filter, options);
    }
  }
  for (const auto& [filter, after] : session.replays)
    image.replays.push_back({filter, after});
  image.first_sequence =
      session.queue.empty() ? image.last_sequence + 1 : session.queue.begin()->first;
  image.last_sent = 0;
  for (const auto& [sequence, stored] : session.queue) {
    ++image.queued_messages;
    image.queued_bytes += stored.cost;
    if (stored.packet_id != 0) {
      image.last_sent = sequence;
      ++image.sent_messages;
      image.released_messages += stored.released ? 1 : 0;
    }
    if (stored.message && stored.message->has_large_payload())
      image.payloads.push_back(session::PayloadOf(sequence, *stored.message));
  }
  return image;
}

session::Lsn MemorySessionStore::Append(const session::SessionKey& key,
                                        const session::RecordBody& body) {
  if (const auto* const put = std::get_if<session::PutEntry>(&body)) {
    const session::EntryName name{put->kind, std::string(put->key)};
    entries_[{key.partition, name}] = {name, std::string(put->value), put->message, put->revision,
                                       put->created};
    return ++last_;
  }
  if (const auto* const erase = std::get_if<session::EraseEntry>(&body)) {
    entries_.erase({key.partition, {erase->kind, std::string(erase->key)}});
    return ++last_;
  }
  auto found = sessions_.find(key);
  if (found == sessions_.end()) {
    uint64_t& highest = highest_[key.partition];
    highest = std::max(highest, key.number);
    found = sessions_.emplace(key, MemorySession()).first;
    found->second.image.key = key;
  }
  std::visit(Apply{found->second}, body);
  if (std::holds_alternative<session::Ended>(body)) sessions_.erase(found);
  return ++last_;
}

void MemorySessionStore::ReadQueue(const session::QueueRead& request) {
  queue_reads_.push_back(request);
  if (wake_) wake_();
}

void MemorySessionStore::ReadSessions(const session::SessionRead& request) {
  session_reads_.push_back(request);
  if (wake_) wake_();
}

void MemorySessionStore::ReadEntries(const session::EntryRead& request) {
  entry_reads_.push_back(request);
  if (wake_) wake_();
}

// A disk shows a record once it is durable; so does its twin.
void MemorySessionStore::TakePages(std::vector<session::QueuePage>* pages) {
  for (; !queue_reads_.empty() && queue_reads_.front().after <= durable_; queue_reads_.pop_front())
    pages->push_back(Read(queue_reads_.front()));
}

void MemorySessionStore::TakeSessions(std::vector<session::SessionPage>* pages) {
  for (; !session_reads_.empty() && session_reads_.front().after <= durable_;
       session_reads_.pop_front())
    pages->push_back(Read(session_reads_.front()));
}

void MemorySessionStore::TakeEntries(std::vector<session::EntryPage>* pages) {
  for (; !entry_reads_.empty() && entry_reads_.front().after <= durable_; entry_reads_.pop_front())
    pages->push_back(Read(entry_reads_.front()));
}

session::EntryPage MemorySessionStore::Read(const session::EntryRead& request) const {
  session::EntryPage page{request.partition, {}, {}};
  size_t bytes = 0;
  for (auto at = entries_.lower_bound({request.partition, request.from});
       at != entries_.end() && at->first.first == request.partition; ++at) {
    const session::StoredEntry& entry = at->second;
    if (entry.name.kind > request.last) break;
    if (bytes >= session::EntryRead::kPageBytes) {
      page.next = entry.name;
      break;
    }
    bytes +=
        entry.name.key.size() + entry.value.size() + (entry.message ? entry.message->cost() : 0);
    page.entries.push_back(entry);
  }
  return page;
}

void MemorySessionStore::ReadScheduled(const session::QueueRead& request,
                                       session::QueuePage* page) const {
  const auto key = [&request](uint64_t number) {
    return std::pair(request.key.partition,
                     session::EntryName{EntryKind::kScheduled, EntryKeyOf(number)});
  };
  const auto add = [page](const session::StoredEntry& entry) {
    page->entries.push_back({.sequence = BigEndianOf(entry.name.key), .message = entry.message});
    page->next = page->entries.back().sequence + 1;
  };
  for (const uint64_t number : request.range.only) {
    if (const auto found = entries_.find(key(number)); found != entries_.end()) add(found->second);
  }
  if (!request.range.only.empty()) return;
  auto at = entries_.lower_bound(key(request.from));
  const auto end = entries_.upper_bound(key(UINT64_MAX));
  for (; at != end && page->entries.size() < request.max_messages; ++at)
    add(at->second);
  page->end = at == end;
}

session::QueuePage MemorySessionStore::Read(const session::QueueRead& request) const {
  session::QueuePage page;
  page.key = request.key;
  page.token = request.token;
  page.next = request.from;
  page.end = true;
  if (request.key.number == 0) ReadScheduled(request, &page);
  const auto found = sessions_.find(request.key);
  if (found == sessions_.end()) return page;
  const std::map<uint64_t, StoredDelivery>& queue = found->second.queue;
  uint64_t bytes = 0;
  const bool backwards = request.range.backwards;
  auto first = queue.lower_bound(request.from);
  auto end = request.range.below == 0
                 ? queue.end()
                 : queue.lower_bound(std::max(request.from, request.range.below));
  while (first != end) {
    const auto at = backwards ? --end : first++;
    const bool full =
        page.entries.size() >= request.max_messages || bytes + at->second.cost > request.max_bytes;
    if (full && !page.entries.empty()) {
      page.end = false;
      break;
    }
    bytes += at->second.cost;
    if (at->second.message || at->second.released) page.entries.push_back(at->second);
    page.next = backwards ? at->first : at->first + 1;
  }
  return page;
}

session::SessionPage MemorySessionStore::Read(const session::SessionRead& request) const {
  session::SessionPage page;
  page.partition = request.partition;
  page.next = request.from;
  page.end = true;
  const auto highest = highest_.find(request.partition);
  if (highest != highest_.end()) page.highest = highest->second;
  for (auto at = sessions_.lower_bound({request.partition, request.from});
       at != sessions_.end() && at->first.partition == request.partition; ++at) {
    if (page.sessions.size() >= request.max_sessions) {
      page.end = false;
      break;
    }
    page.sessions.push_back(Describe(at->second));
    page.next = at->first.number + 1;
  }
  if (page.end && request.entries_from)
    page.entries =
        Read(session::EntryRead{request.partition, *request.entries_from, kLastClientKind});
  return page;
}

}  // namespace skein::storage

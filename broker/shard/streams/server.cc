#include "broker/shard/streams/server.h"

#include <algorithm>
#include <utility>

#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

bool HasPlaceFor(const Stream& stream, UserKey holder) {
  if (stream.pullers.size() < kMaxReaders) return true;
  const auto is_its = [holder](const auto& each) { return each.second.holder == holder; };
  const auto own = static_cast<size_t>(std::ranges::count_if(stream.pullers, is_its));
  const size_t free = (2 * kMaxReaders) - stream.pullers.size();
  return free > 0 && own < std::max(kSparedReaders, free / 2);
}

std::shared_ptr<const uint64_t> LoanOf(const auto& entries) {
  uint64_t bytes = 0;
  for (const auto& entry : entries)
    bytes += entry.message->cost();
  return std::make_shared<const uint64_t>(bytes);
}

}  // namespace

void Server::OnRequest(ShardAddress from, const StreamRequest& request) {
  using Kind = StreamRequest::Kind;
  const auto refuse = [&](StreamPage::Status status) {
    if (request.kind == Kind::kRead)
      mail_.Post(from, StreamPage{status, request.reader, request.from});
  };
  const auto found = streams_.find(request.stream);
  if (found == streams_.end() || !found->second.served())
    return refuse(StreamPage::Status::kUnavailable);
  Stream& stream = found->second;
  const Stream::PullerKey key{from.index(), request.reader};
  if (request.kind == Kind::kLeave) {
    stream.pullers.erase(key);
    stream.may_read = true;
    return;
  }
  if (!stream.pullers.contains(key)) {
    const UserKey holder = KeyOfUser(request.holder);
    if (!HasPlaceFor(stream, holder)) return refuse(StreamPage::Status::kTooManyReaders);
    // It joins at the back, or a holder would gain turns by subscribing again.
    stream.pullers.emplace(key, Puller{from, request.reader, holder, request.client_id})
        .first->second.turn = turns_;
  }
  Puller& puller = stream.pullers.at(key);
  puller.filter = request.filter;
  puller.asked = puller.at = request.from;
  puller.heard_at = env_.now;
  const bool returns_page = std::exchange(puller.lent, nullptr) != nullptr;
  puller.asks = request.kind == Kind::kRead;
  stream.may_read |= !Relocate(&stream, &puller) || returns_page;
}

bool Server::Relocate(Stream* stream, Puller* puller) {
  const session::StreamPosition before = puller->at;
  const uint64_t missed = stream->Locate(&puller->at);
  if (missed > 0 && !puller->passed) ++stream->readers_passed;
  puller->passed = missed > 0;
  if (puller->at == before) return false;
  if (puller->asks) Answer(*stream, puller, {.missed = missed});
  return true;
}

void Server::Answer(const Stream& stream, Puller* puller, StreamPage page) {
  puller->asks = false;
  page.reader = puller->reader;
  page.asked = puller->asked;
  page.next = puller->at;
  page.end = stream.end;
  mail_.Post(puller->shard, std::move(page));
}

void Server::Tick() {
  for (auto& [name, stream] : streams_) {
    stream.may_read |= 0 < std::erase_if(stream.pullers, [this](const auto& each) {
                         return env_.now >= each.second.heard_at + StreamRequest::kForgetMs ||
                                !cluster_.IsUp(each.second.shard);
                       });
    for (auto& [key, puller] : stream.pullers) {
      if (puller.asks && env_.now >= puller.heard_at + StreamRequest::kAnswerMs)
        Answer(stream, &puller);
    }
  }
}

bool Server::Run() {
  const auto free_reads = pages_.free_reads;
  for (auto& [name, stream] : streams_) {
    if (std::exchange(stream.may_read, false)) BeginReads(&stream);
  }
  return pages_.free_reads != free_reads;
}

uint64_t Server::MostLent() const {
  constexpr uint64_t kMost = 16 << 20;
  const uint64_t memory = env_.limits.max_client_memory;
  return memory == 0 ? kMost : std::clamp(memory / 64, pages_.bytes, kMost);
}

Server::Shares Server::SharesOf(const Stream& stream) {
  Shares shares;
  for (const auto& [key, puller] : stream.pullers) {
    Share& share = shares[puller.holder];
    share.turn = std::max(share.turn, puller.turn);
    if (puller.lent != nullptr)
      share.lent += *puller.lent / static_cast<uint64_t>(puller.lent.use_count());
  }
  return shares;
}

// A holder's near puller is its hindmost, so that one read serves them all.
Puller* Server::TakeTurn(Stream* stream, bool near, Shares* shares) {
  const uint64_t most_lent = MostLent();
  Puller* next = nullptr;
  std::pair<uint64_t, uint64_t> lowest;
  for (auto& [key, puller] : stream->pullers) {
    if (!puller.asks || puller.reading || puller.at.next >= stream->end ||
        (stream->end - puller.at.next <= kPageMessages) != near)
      continue;
    const Share& share = shares->at(puller.holder);
    const std::pair rank(share.turn, near ? puller.at.next : puller.turn);
    if (share.lent >= most_lent || (next != nullptr && rank >= lowest)) continue;
    next = &puller;
    lowest = rank;
  }
  if (next != nullptr) shares->at(next->holder).turn = next->turn = ++turns_;
  return next;
}

void Server::BeginReads(Stream* stream) {
  Shares shares = SharesOf(*stream);
  if (!stream->shared_read.reading()) {
    if (const Puller* const next = TakeTurn(stream, /*near=*/true, &shares))
      Read(stream, &stream->shared_read, next->at.next, nullptr);
  }
  for (session::QueueCursor& cursor : stream->own_reads) {
    if (cursor.reading()) continue;
    if (Puller* const next = TakeTurn(stream, /*near=*/false, &shares))
      Read(stream, &cursor, next->at.next, next);
  }
}

void Server::Read(Stream* stream, session::QueueCursor* cursor, uint64_t from, Puller* only) {
  std::optional<Stream::PullerKey> key;
  session::StreamRange range{.below = stream->end};
  if (only != nullptr) {
    only->reading = true;
    key = {only->shard.index(), only->reader};
    range.filter = only->filter;
  }
  const Pull pull{stream, key, range.below};
  cursor->Seek(from);
  pages_.Read(stream->session.key, stream->end_lsn, cursor, pull, std::move(range));
}

void Server::TakePages() {
  while (const auto read = pages_.Take())
    OnPage(read->purpose, read->page);
  while (auto read = looks_.Take())
    OnPage(read->purpose, &read->page);
}

void Server::OnPage(const Pull& pull, const CursorPage& page) {
  Stream* const stream = pull.stream;
  stream->may_read = true;
  const uint64_t next = page.end ? pull.below : page.next;
  if (!pull.only) return ServeAll(stream, page, next);
  const auto found = stream->pullers.find(*pull.only);
  if (found == stream->pullers.end()) return;
  Puller& puller = found->second;
  puller.reading = false;
  std::vector<StreamPage::Entry> entries = Select(stream, &puller, page, next);
  if (entries.empty()) return;
  puller.lent = LoanOf(entries);
  Answer(*stream, &puller, {.entries = std::move(entries)});
}

// The pullers of this node share the messages, but a link carries a copy for each of the others.
void Server::ServeAll(Stream* stream, const CursorPage& page, uint64_t next) {
  Shares shares = SharesOf(*stream);
  for (auto& [key, puller] : stream->pullers) {
    Share& share = shares.at(puller.holder);
    const bool local = puller.shard.node() == env_.options.node;
    const bool adds = !local || share.page == nullptr;
    if (adds && share.lent >= MostLent()) continue;
    std::vector<StreamPage::Entry> entries = Select(stream, &puller, page, next);
    if (entries.empty()) continue;
    if (local && adds) share.page = LoanOf(page.entries);
    puller.lent = local ? share.page : LoanOf(entries);
    if (adds) share.lent += *puller.lent;
    Answer(*stream, &puller, {.entries = std::move(entries)});
  }
}

// Retention may have overtaken the read, and the page would not show that.
std::vector<StreamPage::Entry> Server::Select(Stream* stream, Puller* puller,
                                              const CursorPage& page, uint64_t next) {
  session::StreamPosition& at = puller->at;
  std::vector<StreamPage::Entry> entries;
  if (!puller->asks || at.next < page.from || at.next >= next || Relocate(stream, puller))
    return entries;
  for (const session::StoredDelivery& entry : page.entries) {
    const TimeMs time = entry.message->received_at();
    if (entry.sequence < at.next || time < at.since || !Shows(*entry.message, puller->filter))
      continue;
    at.since = 0;
    entries.push_back({entry.sequence, time, entry.message});
  }
  at.next = next;
  if (next < stream->end) return entries;
  // A reader that chooses among streams waits to hear that this one has nothing for it.
  if (std::exchange(at.since, 0) != 0) Answer(*stream, puller);
  return entries;
}

bool Server::Shows(const mqtt::Message& message, std::string_view filter) const {
  return (filter.empty() || routing::TopicMatchesFilter(message.topic(), filter)) &&
         !env_.tenants.IsVoid(message);
}

std::shared_ptr<Look> Server::LookInto(std::string_view name, const LookQuery& query) {
  const auto found = streams_.find(name);
  if (found == streams_.end() || !found->second.served() || looks_.free_reads == 0) return nullptr;
  const Stream& stream = found->second;
  uint64_t from = stream.FirstSince(query.since);
  uint64_t below = stream.EndUntil(query.until);
  if (query.after != 0 && query.backwards) below = std::min(below, query.after);
  if (!query.backwards) from = std::max(from, std::min(query.after, below) + 1);
  auto look = std::make_shared<Look>();
  look->done = look->end = from >= below;
  if (look->done) return look;
  look->cursor.Seek(from);
  looks_.messages = query.limit;
  looks_.Read(stream.session.key, stream.end_lsn, &look->cursor, {look, query},
              {below, query.filter, query.backwards});
  return look;
}

void Server::OnPage(const OpenLook& open, CursorPage* page) const {
  Look& look = *open.look;
  const LookQuery& query = open.query;
  look.messages = std::move(page->entries);
  std::erase_if(look.messages, [&](const session::StoredDelivery& entry) {
    const TimeMs time = entry.message->received_at();
    return time < query.since || time > query.until || entry.message->expired(env_.ExpiryNow()) ||
           !Shows(*entry.message, query.filter);
  });
  look.read_to = query.backwards ? page->next : page->next - 1;
  look.end = page->end;
  look.done = true;
}

}  // namespace skein::shard::streams

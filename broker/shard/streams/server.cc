#include "broker/shard/streams/server.h"

#include <algorithm>
#include <utility>

#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

bool HasPlaceFor(const Stream& stream, const std::string& holder) {
  if (stream.pullers.size() < kMaxReaders) return true;
  const auto is_its = [&holder](const auto& each) { return each.second.holder == holder; };
  return stream.pullers.size() < 2 * kMaxReaders &&
         static_cast<size_t>(std::ranges::count_if(stream.pullers, is_its)) < kSparedReaders;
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
    return;
  }
  if (!stream.pullers.contains(key)) {
    std::string holder = env_.tenants.HolderOfTopic(request.filter);
    if (!HasPlaceFor(stream, holder)) return refuse(StreamPage::Status::kTooManyReaders);
    stream.pullers.emplace(key, Puller{from, request.reader, std::move(holder)});
  }
  Puller& puller = stream.pullers.at(key);
  puller.filter = request.filter;
  puller.asked = puller.at = request.from;
  puller.heard_at = env_.now;
  puller.asks = request.kind == Kind::kRead;
  stream.may_read |= !Relocate(&stream, &puller);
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
    std::erase_if(stream.pullers, [this](const auto& each) {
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

void Server::BeginReads(Stream* stream) {
  uint64_t near = stream->end;
  std::vector<Puller*> far;
  for (auto& [key, puller] : stream->pullers) {
    if (!puller.asks || puller.reading || puller.at.next >= stream->end) continue;
    if (stream->end - puller.at.next <= kPageMessages) {
      near = std::min(near, puller.at.next);
    } else {
      far.push_back(&puller);
    }
  }
  if (near < stream->end && !stream->shared_read.reading())
    Read(stream, &stream->shared_read, near, nullptr);
  for (session::QueueCursor& cursor : stream->own_reads) {
    if (cursor.reading() || far.empty()) continue;
    const auto next = std::ranges::min_element(far, {}, &Puller::turn);
    Read(stream, &cursor, (*next)->at.next, *next);
    far.erase(next);
  }
}

void Server::Read(Stream* stream, session::QueueCursor* cursor, uint64_t from, Puller* only) {
  std::optional<Stream::PullerKey> key;
  session::StreamRange range{.below = stream->end};
  if (only != nullptr) {
    only->reading = true;
    only->turn = ++turns_;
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
  if (!pull.only) {
    for (auto& [each, puller] : stream->pullers)
      Serve(stream, &puller, page, next);
  } else if (const auto found = stream->pullers.find(*pull.only); found != stream->pullers.end()) {
    found->second.reading = false;
    Serve(stream, &found->second, page, next);
  }
}

// Retention may have overtaken the read, and the page would not show that.
void Server::Serve(Stream* stream, Puller* puller, const CursorPage& page, uint64_t next) {
  session::StreamPosition& at = puller->at;
  if (!puller->asks || at.next < page.from || at.next >= next || Relocate(stream, puller)) return;
  StreamPage answer;
  for (const session::StoredDelivery& entry : page.entries) {
    const TimeMs time = entry.message->received_at();
    if (entry.sequence < at.next || time < at.since || !Shows(*entry.message, puller->filter))
      continue;
    at.since = 0;
    answer.entries.push_back({entry.sequence, time, entry.message});
  }
  at.next = next;
  if (next >= stream->end) at.since = 0;
  if (!answer.entries.empty()) Answer(*stream, puller, std::move(answer));
}

bool Server::Shows(const mqtt::Message& message, std::string_view filter) const {
  return (filter.empty() || routing::TopicMatchesFilter(message.topic(), filter)) &&
         !message.expired(env_.ExpiryNow()) && !env_.tenants.IsVoid(message);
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
    return time < query.since || time > query.until || !Shows(*entry.message, query.filter);
  });
  look.read_to = query.backwards ? page->next : page->next - 1;
  look.end = page->end;
  look.done = true;
}

}  // namespace skein::shard::streams

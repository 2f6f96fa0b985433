#include "broker/shard/streams/keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/access/tenants/names.h"

namespace skein::shard::streams {
namespace {

using session::StreamMark;

std::string KeyOfMark(const Stream& stream, const StreamMark& mark) {
  return EntryKeyOf(stream.session.key.number) + EntryKeyOf(mark.sequence);
}

// A stream has about 65,536 marks for its size at most, and 16,384 for its age.
bool IsStretchOver(const DeclaredStream& stream, uint64_t messages, uint64_t bytes, TimeMs lasted) {
  const TimeMs age = TimeMs{1'000} * stream.max_age_seconds;
  if (age > 0 && lasted >= std::min(age / 16, std::max<TimeMs>(60'000, age / 16'384))) return true;
  if (bytes >= stream.max_bytes / 64) return true;
  return (messages >= 1'024 || bytes >= (1U << 20)) && bytes >= stream.max_bytes / 65'536;
}

}  // namespace

// --- streams come and go ---

void Keeper::Add(session::Session* session) {
  const std::string name(session::StreamNameOf(session->client_id()));
  Stream& stream = streams_.try_emplace(name, session).first->second;
  stream.marks.push_back({.sequence = stream.oldest()});
  stream.first_mark = {.sequence = session->last_sequence() + 1, .bytes = session->stored.bytes};
  OnStreamsChanged();
}

void Keeper::AddMark(session::PartitionId partition, const session::StoredEntry& stored) {
  const std::optional<StreamMark> mark = session::DecodeStreamMark(stored.value);
  SKEIN_CHECK(mark.has_value()) << "a mark of partition " << partition << " cannot be read";
  const session::SessionKey key{partition,
                                BigEndianOf(stored.name.key.substr(0, sizeof(uint64_t)))};
  for (auto& [name, stream] : streams_) {
    if (stream.session.key != key) continue;
    if (mark->sequence <= stream.oldest()) {
      stream.marks.front().life = mark->life;
    } else {
      stream.marks.push_back(*mark);
      stream.closed_bytes += mark->bytes;
      stream.erased += mark->erased;
    }
  }
}

void Keeper::Remove(const session::Session& session) {
  const auto found = streams_.find(session::StreamNameOf(session.client_id()));
  for (const StreamMark& mark : found->second.marks) {
    journal_.Append({session.key.partition},
                    session::EraseEntry{EntryKind::kStreamMark, KeyOfMark(found->second, mark)});
  }
  busy_.erase(session.slot());
  stored_.grown_streams().erase(session.slot());
  streams_.erase(found);
  RecountBytes();
  OnStreamsChanged();
}

void Keeper::OnStreamsChanged() {
  publish::Fanout::Taps taps;
  for (auto& [name, stream] : streams_) {
    const DeclaredStream* const declared = FindStream(env_.options.streams, name);
    stream.declared = declared == nullptr ? std::nullopt : std::optional(*declared);
    taps[name].push_back(
        {.session = stream.session.slot(), .flags = static_cast<uint8_t>(Qos::kAtLeastOnce)});
  }
  fanout_.SetTaps(std::move(taps));
}

// No mark has the times of the stretch that was open when the last life ended.
void Keeper::ReadTail(Stream* stream) {
  stream->tail.Seek(std::max(stream->tail.next(), stream->marks.back().sequence));
  if (stream->tail.next() >= stream->first_mark->sequence) return BeginLife(stream);
  tails_.Read(stream->session.key, session::kNoLsn, &stream->tail, stream,
              {.below = stream->first_mark->sequence});
}

void Keeper::TakePages() {
  while (const auto read = tails_.Take()) {
    Stream* const stream = read->purpose;
    StreamMark& mark = *stream->first_mark;
    for (const session::StoredDelivery& entry : read->page.entries) {
      mark.lowest = std::min(mark.lowest, entry.message->received_at());
      mark.highest = std::max(mark.highest, entry.message->received_at());
    }
    if (read->page.end) stream->tail.Seek(mark.sequence);
  }
}

void Keeper::BeginLife(Stream* stream) {
  StreamMark mark = *std::exchange(stream->first_mark, std::nullopt);
  mark.bytes -= std::min(mark.bytes, stream->closed_bytes);
  mark.closed_at = std::min(mark.highest, env_.now);
  const uint64_t life = std::max(stream->life() + 1, static_cast<uint64_t>(env_.now));
  if (mark.sequence == stream->marks.back().sequence) {
    mark = stream->marks.back();
    stream->marks.pop_back();
  } else {
    stream->closed_bytes += mark.bytes;
  }
  mark.life = life;
  Append(stream, mark);
  stream->next_ends.emplace_back(journal_.last(), stream->session.last_sequence() + 1);
}

void Keeper::Append(Stream* stream, const StreamMark& mark) {
  stream->marks.push_back(mark);
  Store(*stream, mark);
}

void Keeper::Store(const Stream& stream, const StreamMark& mark) {
  journal_.Append({stream.session.key.partition},
                  session::PutEntry{EntryKind::kStreamMark, KeyOfMark(stream, mark),
                                    session::EncodeStreamMark(mark)});
}

// --- stretches and bounds ---

template <class Goes>
void Keeper::Drop(Stream* stream, std::optional<session::Room> bound, Goes goes) {
  std::deque<StreamMark>& marks = stream->marks;
  uint64_t freed = 0;
  for (; marks.size() > 1 && goes(marks[1], freed); marks.pop_front()) {
    freed += marks[1].bytes;
    stream->erased -= marks[1].erased;
    journal_.Append({stream->session.key.partition},
                    session::EraseEntry{EntryKind::kStreamMark, KeyOfMark(*stream, marks[0])});
  }
  if (marks[0].sequence <= stream->oldest()) return;
  stream->closed_bytes -= freed;
  stored_.DropBelow(&stream->session, marks[0].sequence, freed, bound);
}

void Keeper::Run() {
  for (const SessionSlot slot : std::exchange(stored_.grown_streams(), {}))
    busy_.emplace(slot, &streams_.find(session::StreamNameOf(sessions_[slot].client_id()))->second);
  for (const auto& [slot, stream] : busy_)
    Visit(stream);
  KeepNodesQuota();
}

void Keeper::Tick() {
  for (auto& [name, stream] : streams_)
    busy_.emplace(stream.session.slot(), &stream);
  RecountBytes();
  Run();
  KeepTenantsQuotas();
}

void Keeper::Visit(Stream* stream) {
  const session::Session& session = stream->session;
  if (stream->first_mark && !stream->tail.reading() && cluster_.Serves(session.key))
    ReadTail(stream);
  if (stream->first_mark) return;
  const uint64_t end = session.last_sequence() + 1;
  if (end > (stream->next_ends.empty() ? stream->end : stream->next_ends.back().second))
    stream->next_ends.emplace_back(session.stored.last_lsn, end);
  if (!MayChange(*stream)) return;
  if (stream->declared) Keep(stream, *stream->declared);
  held_.bytes -= std::exchange(stream->counted_bytes, session.stored.bytes);
  held_.Add(stream);
}

bool Keeper::OnDurable(session::Lsn durable) {
  bool shows_more = false;
  for (auto each = busy_.begin(); each != busy_.end();) {
    Stream& stream = *each->second;
    auto& ends = stream.next_ends;
    for (; !ends.empty() && ends.front().first <= durable; ends.pop_front()) {
      std::tie(stream.end_lsn, stream.end) = ends.front();
      shows_more = stream.may_read = true;
    }
    each = stream.first_mark || !ends.empty() ? std::next(each) : busy_.erase(each);
  }
  return shows_more;
}

// The newest stretch stays for max_bytes, so that readers get a message that is larger than that.
void Keeper::Keep(Stream* stream, const DeclaredStream& declared) {
  const uint64_t bytes = stream->session.stored.bytes;
  const uint64_t end = stream->session.last_sequence() + 1;
  if (const uint64_t open = end - stream->marks.back().sequence; open > 0) {
    stream->opened_at = std::min(stream->opened_at, env_.now);
    if (IsStretchOver(declared, open, bytes - stream->closed_bytes, env_.now - stream->opened_at))
      CloseStretch(stream);
  }
  if (declared.unconfirmed) return;
  const TimeMs age = TimeMs{1'000} * declared.max_age_seconds;
  Drop(stream, std::nullopt, [&](const StreamMark& mark, uint64_t freed) {
    return (bytes - freed > declared.max_bytes && mark.sequence < end) ||
           (age > 0 && mark.closed_at + age <= env_.ExpiryNow());
  });
}

void Keeper::CloseStretch(Stream* stream) {
  session::Session& session = stream->session;
  session::QueueNotes& notes = session.notes();
  const uint64_t bytes = session.stored.bytes;
  Append(stream, {session.last_sequence() + 1, stream->life(),
                  bytes - std::exchange(stream->closed_bytes, bytes),
                  std::exchange(notes.lowest, kNever), std::exchange(notes.highest, 0), env_.now});
  stream->opened_at = kNever;
}

// Only a mark can count erased messages, so an open stretch is closed first.
void Keeper::Erase(Stream* stream, std::span<const session::StoredDelivery> messages) {
  if (messages.empty()) return;
  session::Session& session = stream->session;
  if (messages.back().sequence >= stream->marks.back().sequence) CloseStretch(stream);
  for (auto each = messages.begin(); each != messages.end();) {
    StreamMark& mark =
        *std::ranges::upper_bound(stream->marks, each->sequence, {}, &StreamMark::sequence);
    for (; each != messages.end() && each->sequence < mark.sequence; ++each) {
      journal_.Record(
          session, session::Erased{each->sequence, each->cost, each->message->topic(), each->body},
          nullptr);
      journal_.queues().Omit(session.key, each->sequence);
      const uint64_t bytes = std::min(each->cost, mark.bytes);
      session.UncountStored(bytes);
      mark.bytes -= bytes;
      stream->closed_bytes -= bytes;
      ++mark.erased;
      ++stream->erased;
    }
    Store(*stream, mark);
  }
  session.stored.last_lsn = journal_.last();
  stream->next_ends.emplace_back(journal_.last(), session.last_sequence() + 1);
  busy_.emplace(session.slot(), stream);
}

// --- quotas ---

void Keeper::Held::Add(Stream* stream) {
  bytes += stream->session.stored.bytes;
  if (largest == nullptr || stream->session.stored.bytes > largest->session.stored.bytes)
    largest = stream;
}

void Keeper::GiveWay(Stream* stream, uint64_t bytes, session::Room bound) {
  if (stream->closed_bytes < std::min(bytes, stream->session.stored.bytes)) CloseStretch(stream);
  Drop(stream, bound, [bytes](const StreamMark&, uint64_t freed) { return freed < bytes; });
  RecountBytes();
}

void Keeper::RecountBytes() {
  held_ = {};
  for (auto& [name, stream] : streams_) {
    stream.counted_bytes = MayChange(stream) ? stream.session.stored.bytes : 0;
    if (MayChange(stream)) held_.Add(&stream);
  }
}

// The node's largest streams give way, a little before the level at which queues do.
void Keeper::KeepNodesQuota() {
  const QueueBudgets& budgets = quota_.budgets;
  const uint64_t level = budgets.level() - (budgets.level() / 256);
  if (budgets.used() > level) RecountBytes();  // the largest stream may have shrunk
  const uint64_t largest = held_.largest == nullptr ? 0 : held_.largest->session.stored.bytes;
  budgets.node().PublishStreams(env_.options.id, {held_.bytes, largest});
  if (largest == 0 || budgets.used() <= level) return;
  if (largest + (largest / 16) >= budgets.node().streams().largest) {
    GiveWay(held_.largest, std::min(budgets.used() - level, (largest / 16) + 1),
            session::Room::kGivesWay);
    budgets.node().WakeAll();  // the next step may be another shard's
  }
}

void Keeper::KeepTenantsQuotas() {
  for (auto& [tenant, held] : of_tenants_)
    held = {};
  for (const DeclaredStream& declared : env_.options.streams) {
    const auto found = streams_.find(declared.name);
    if (!declared.tenant.empty() && found != streams_.end() && MayChange(found->second))
      of_tenants_[declared.tenant].Add(&found->second);
  }
  for (const auto& [tenant, held] : of_tenants_) {
    tenants::Seat* const seat = env_.tenants.OfClient(tenants::IdPrefixOf(tenant));
    const uint64_t excess = seat ? seat->tenant->ReportStreams(env_.options.id, held.bytes) : 0;
    if (excess == 0) continue;
    env_.tenants.NoteHit(seat, tenants::Quota::kQueuedBytes, held.largest->session.client_id());
    GiveWay(held.largest, excess, session::Room::kFullTenant);
  }
  std::erase_if(of_tenants_, [](const auto& each) { return each.second.largest == nullptr; });
}

}  // namespace skein::shard::streams

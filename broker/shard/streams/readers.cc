#include "broker/shard/streams/readers.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "broker/routing/topic.h"
#include "broker/shard/streams/server.h"
#include "broker/shard/streams/wish.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::streams {

using session::Session;
using session::StreamReader;

namespace {

// The target of a replay has no user.
std::string_view HolderOfReaders(const Session& session) {
  return session.of_client() ? session.holder() : session.client_id();
}

uint64_t UntakenBytes(const Session& session, const Connection& connection) {
  const session::Outbound* const outbound = session.outbound_if_any();
  return std::max<uint64_t>(connection.out.bytes(), outbound == nullptr ? 0 : outbound->bytes());
}

// For the reader, the stream ends with the page that reaches the seam. Two streams may order the
// messages of different publishers differently, so older ones can follow in it.
void CutAtSeam(const Seam& seam, StreamPage* page) {
  const auto is_beyond = [&seam](const auto& entry) { return MomentOf(entry) >= seam.first; };
  if (std::erase_if(page->entries, is_beyond) > 0) page->end = page->next.next;
}

std::string TextOfMissed(uint64_t missed) {
  return missed == StreamReader::kUnknown ? "unknown" : std::to_string(missed);
}

}  // namespace

// --- readers come and go ---

StreamReader* Readers::Find(Session& session, std::string_view key) {
  if (session.readers().empty()) return nullptr;
  std::vector<StreamReader>& readers = session.notes().readers;
  const auto found = std::ranges::find(readers, key, &StreamReader::key);
  return found == readers.end() ? nullptr : &*found;
}

const char* Readers::WhyNoRoom(const Session& session, const StreamReader& reader) const {
  if (session.readers().size() >= kMaxOfSession) return "a session has 100 readers at most";
  const auto count = counts_.find({reader.stream, KeyOfUser(HolderOfReaders(session))});
  const bool full = count != counts_.end() && count->second >= kMaxReaders;
  return full ? "a user or tenant has 1,000 readers of a stream at most" : nullptr;
}

void Readers::Add(Session& session, StreamReader reader, Gate* gate) {
  const StreamReader* const known = Find(session, reader.key);
  if (known != nullptr && known->offset == reader.offset &&
      FindStream(env_.options.streams, known->stream) != nullptr) {
    reader.stream = known->stream;
    reader.position = known->position;
    reader.missed = known->missed;
  }
  Remove(session, reader.key);
  StreamReader& added = session.notes().readers.emplace_back(std::move(reader));
  Active& active = Activate(session, &added);
  Record(session, added, &active);
  if (session.recorded()) gate->lsn = journal_.last();
  if (added.replay) return;
  just_added_.push_back(added.id);
  if (added.position.life != 0) return;
  const bool first = gate->publication == kNoPublication;
  const PublicationId number = first ? tracker_.Open({}, 0) : gate->publication;
  active.gate = tracker_.Await(number);
  if (first) tracker_.Leave(number, gate);
}

void Readers::OnSuback(uint64_t ordinal) {
  for (const uint64_t id : std::exchange(just_added_, {})) {
    if (const auto found = active_.find(id); found != active_.end()) found->second.suback = ordinal;
  }
}

bool Readers::Remove(Session& session, std::string_view key) {
  const StreamReader* const reader = Find(session, key);
  if (reader == nullptr) return false;
  Rest(reader->id);
  std::vector<StreamReader>& readers = session.notes().readers;
  readers.erase(readers.begin() + (reader - readers.data()));
  return true;
}

void Readers::Resume(Session& session) {
  for (StreamReader& reader : session.notes().readers) {
    Rest(reader.id);
    Activate(session, &reader);
  }
}

Readers::Active& Readers::Activate(Session& session, StreamReader* reader) {
  return Activate(session, reader, Choice::For(env_, *reader), std::nullopt);
}

Readers::Active& Readers::Activate(Session& session, StreamReader* reader,
                                   std::optional<Choice> choice, std::optional<Seam> seam) {
  reader->id = ++last_id_;
  const UserKey holder = KeyOfUser(HolderOfReaders(session));
  const std::string stream = choice ? choice->candidate() : reader->stream;
  ++counts_[{stream, holder}];
  Active& active =
      active_[reader->id] = {{session.slot(), session.token()}, reader->key, stream, holder};
  active.added_at = env_.now;
  active.choice = std::move(choice);
  active.seam = std::move(seam);
  Ask(session, *reader, &active);
  return active;
}

// It gets a new id, so that a late page of one stream is not taken for another's.
Readers::Active& Readers::Restart(Session& session, StreamReader* reader,
                                  std::optional<Choice> choice, std::optional<Seam> seam) {
  Active& last = active_.at(reader->id);
  const publish::Asker gate = std::exchange(last.gate, {});
  const std::tuple kept(last.added_at, last.suback, last.unrecorded);
  Rest(reader->id);
  Active& next = Activate(session, reader, std::move(choice), std::move(seam));
  next.gate = gate;
  std::tie(next.added_at, next.suback, next.unrecorded) = kept;
  return next;
}

void Readers::OnCandidatesPage(Session& session, StreamReader* reader, const StreamPage& page) {
  Active& active = active_.at(reader->id);
  if (!active.choice->Judge(page)) return Ask(session, *reader, &active);
  std::optional<Choice::Result> result = active.choice->Advance(env_.now);
  if (!result) {
    Restart(session, reader, active.choice);
    return;
  }
  reader->stream = std::move(result->stream);
  Restart(session, reader, std::nullopt, std::move(result->seam));
}

void Readers::CrossSeam(Session& session, StreamReader* reader, const Seam& seam) {
  reader->stream = seam.successor;
  reader->position = {.since = seam.since};
  Record(session, *reader, &Restart(session, reader, std::nullopt));
}

void Readers::OnRedefined() {
  const uint64_t newest = last_id_;
  for (auto each = active_.begin(); each != active_.end() && each->first <= newest;) {
    const Active& active = (each++)->second;
    Session* const session = sessions_.Find(active.session);
    if (session == nullptr) continue;
    StreamReader* const reader = Find(*session, active.key);
    std::optional<Choice> choice = Choice::For(env_, *reader);
    if (choice || active.choice || active.seam) Restart(*session, reader, std::move(choice));
  }
}

void Readers::Rest(uint64_t id) {
  auto node = active_.extract(id);
  if (node.empty()) return;
  Active& active = node.mapped();
  OpenGate(&active);
  mail_.Post(active.asked, StreamRequest{StreamRequest::Kind::kLeave, id, active.stream});
  const auto count = counts_.find({active.stream, active.holder});
  if (--count->second == 0) counts_.erase(count);
}

void Readers::OpenGate(Active* active) {
  if (active->gate.token != kNoToken)
    tracker_.Answer(std::exchange(active->gate, {}), journal_.last(), /*refused=*/false);
}

void Readers::Record(Session& session, const StreamReader& reader, Active* active) {
  active->recorded_at = env_.now;
  active->unrecorded = false;
  if (!session.recorded()) return;
  journal_.Record(session,
                  session::Subscribed{reader.key, reader.options, {}, EncodeStreamReader(reader)},
                  nullptr);
}

void Readers::EndReplay(Session& session, const StreamReader& reader, const char* why) {
  env_.Log(LogLevel::kInfo, "stream.replay_ended",
           {{"stream", reader.stream},
            {"into", session.client_id()},
            {"skipped", TextOfMissed(reader.missed)},
            {"text", why}});
  if (reader.missed == 0 || !reader.has_ended()) return Forget(session, reader);
  Active& active = active_.at(reader.id);
  active.given.reset();
  active.page = {};
  mail_.Post(std::exchange(active.asked, {}),
             StreamRequest{StreamRequest::Kind::kLeave, reader.id, active.stream});
  Record(session, reader, &active);
}

void Readers::Forget(Session& session, const StreamReader& reader) {
  journal_.Record(session, session::Unsubscribed{reader.key}, nullptr);
  Remove(session, std::string(reader.key));
}

// --- pages ---

ShardAddress Readers::OwnerOf(const std::string& stream) const {
  return cluster_.OwnerShard(
      clients::PartitionOf(session::StreamIdOf(stream), env_.options.partitions));
}

void Readers::Ask(const Session& session, const StreamReader& reader, Active* active) {
  if (reader.has_ended()) return;
  const DeclaredStream* const stream = FindStream(env_.options.streams, active->stream);
  const ShardAddress owner = OwnerOf(active->stream);
  active->asked = stream != nullptr && cluster_.IsUp(owner) ? owner : ShardAddress();
  active->asked_at = env_.now;
  if (stream == nullptr) return;
  StreamRequest request{StreamRequest::Kind::kRead,
                        reader.id,
                        active->stream,
                        reader.filter,
                        active->PositionOf(reader),
                        std::string(HolderOfReaders(session))};
  if (active->given || active->stalled) request.kind = StreamRequest::Kind::kRenew;
  if (active->given) request.from = active->page.next;
  mail_.Post(owner, std::move(request));
}

void Readers::OnPage(StreamPage page) {
  const auto found = active_.find(page.reader);
  if (found == active_.end() || found->second.given || found->second.stalled) return;
  Active& active = found->second;
  Session* const session = sessions_.Find(active.session);
  StreamReader* const reader = session == nullptr ? nullptr : Find(*session, active.key);
  if (reader == nullptr || reader->has_ended() || page.asked != active.PositionOf(*reader)) return;
  if (page.status == StreamPage::Status::kUnavailable) {
    active.asked = {};
  } else if (page.status == StreamPage::Status::kOk && active.choice) {
    OnCandidatesPage(*session, reader, page);
  } else if (page.status == StreamPage::Status::kOk) {
    if (active.seam) CutAtSeam(*active.seam, &page);
    active.page = std::move(page);
    active.given = 0;
    active.page_at = env_.now;
    with_page_.Push({.tenant = active.holder}, found->first);
  } else if (!std::exchange(active.warned, true)) {
    OpenGate(&active);
    if (env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, {}, session->client_id()}, env_.now))
      env_.Log(LogLevel::kWarn, "stream.too_many_readers",
               {{"stream", active.stream}, {"client_id", session->client_id()}});
  }
}

// Stalled readers come first, or the pages of their session's other readers would take all room.
bool Readers::Run() {
  bool moved = false;
  for (auto each = stalls_.begin(); each != stalls_.end();) {
    moved |= ResumeStalled(&each->second);
    each = each->second.readers.empty() ? stalls_.erase(each) : std::next(each);
  }
  const int before = left_;
  std::vector<uint64_t> waiting;
  while (left_ > 0 && !with_page_.empty()) {
    const uint64_t id = *with_page_.Pop();
    if (HandOn(id)) {
      waiting.push_back(id);
    } else {
      moved = true;
    }
  }
  moved |= left_ != before || !with_page_.empty();
  for (const uint64_t id : waiting) {
    if (const auto found = active_.find(id); found != active_.end())
      with_page_.Push({.tenant = found->second.holder}, id);
  }
  return moved;
}

bool Readers::KeepsPace(UserKey holder) const {
  const auto pace = paces_.find(holder);
  return pace == paces_.end() || pace->second.ready_at() <= env_.now;
}

// Clients that acknowledge nothing would fill the memory at the speed of the disk. It must take
// longer to fill the other users' reserve than to find and end such clients.
void Readers::CountToPace(const Session& session, UserKey holder, uint64_t bytes) {
  if (!quota_.memory_half_used) return;
  const uint64_t seconds = quota_.LosesBacklogs(session.holder()) ? 32 : 8;  // for all memory
  const uint64_t per_second = env_.PartOf(env_.limits.max_client_memory) / seconds;
  paces_[holder].Take(bytes, std::max<uint64_t>(per_second, 1), env_.now);
}

bool Readers::KeepPage(const Session& session, const StreamReader& reader, Active* active) {
  const auto known = stalls_.find(session.token());
  const bool no_room = !feeder_.HasRoom(session, reader.options.qos);
  const bool hopeless = no_room && known != stalls_.end() && known->second.no_room;
  const bool waits_for_pace = !no_room && !KeepsPace(active->holder);
  const TimeMs hold_ms = waits_for_pace ? 4 * kHoldMs : kHoldMs;
  if (reader.replay || active->page.entries.empty() ||
      (!hopeless && env_.now < active->page_at + hold_ms))
    return true;
  Stall& stall = stalls_[session.token()];
  std::erase_if(stall.readers, [this](uint64_t id) { return !active_.contains(id); });
  stall.readers.push_back(reader.id);
  stall.no_room = no_room;
  active->stalled = true;
  active->given.reset();
  active->page = {};
  Ask(session, reader, active);
  return false;
}

bool Readers::ResumeStalled(Stall* stall) {
  while (!stall->readers.empty() && !active_.contains(stall->readers.front()))
    stall->readers.pop_front();
  if (stall->readers.empty() || env_.now < stall->next_at) return false;
  Active& active = active_.at(stall->readers.front());
  Session* const session = sessions_.Find(active.session);
  const StreamReader* const reader = session == nullptr ? nullptr : Find(*session, active.key);
  if (reader == nullptr || !feeder_.HasRoom(*session, reader->options.qos)) return false;
  stall->readers.pop_front();
  stall->next_at = env_.now + kHoldMs;
  stall->no_room = false;
  active.stalled = false;
  Ask(*session, *reader, &active);
  return true;
}

void Readers::Weigh(Tally* memory) const {
  for (const auto& [id, active] : active_) {
    uint64_t bytes = 0;
    for (const StreamPage::Entry& entry : active.page.entries)
      bytes += entry.message->cost();
    if (bytes > 0) memory->Add(active.holder, bytes);
  }
}

void Readers::NoteMissed(const Session& session, StreamReader* reader, uint64_t missed) {
  reader->AddMissed(missed);
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, {}, session.client_id()}, env_.now))
    return;
  env_.Log(LogLevel::kWarn, "stream.reader_passed",
           {{"stream", reader->stream},
            {"client_id", session.client_id()},
            {"missed", TextOfMissed(missed)}});
}

bool Readers::HandOn(uint64_t id) {
  const auto found = active_.find(id);
  Session* const session = found == active_.end() ? nullptr : sessions_.Find(found->second.session);
  if (session == nullptr) return false;
  Active& active = found->second;
  StreamReader& reader = *Find(*session, active.key);
  if (!cluster_.Serves(session->key)) return KeepPage(*session, reader, &active);
  if (const auto stall = stalls_.find(session->token()); stall != stalls_.end())
    stall->second.next_at = 0;
  StreamPage& page = active.page;
  if (!page.entries.empty() && !reader.replay && session->connected()) {
    const Connection& connection = connections_[session->connection];
    if (connection.held != nullptr && connection.held->Waits(active.suback))
      return KeepPage(*session, reader, &active);
  }
  if (page.missed > 0) NoteMissed(*session, &reader, page.missed);
  if (reader.replay && reader.replay->end == 0) reader.replay->end = page.end;
  const size_t before = *active.given;
  for (size_t& at = *active.given; at < page.entries.size() && left_ > 0; ++at, --left_) {
    if (!KeepsPace(active.holder)) break;
    const StreamPage::Entry& entry = page.entries[at];
    const bool given = reader.replay ? entry.sequence >= reader.replay->end ||
                                           feeder_.Refill(*session, &reader, entry)
                                     : feeder_.GiveToClient(*session, &reader, entry);
    if (!given) break;
    if (!reader.replay) CountToPace(*session, active.holder, entry.message->cost());
    reader.position = {page.next.life, entry.sequence + 1};
  }
  const bool moved = *active.given > before || page.asked.life == 0 || page.missed > 0;
  if (*active.given == page.entries.size() && active.seam && page.next.next >= page.end) {
    CrossSeam(*session, &reader, *active.seam);
    return false;
  }
  if (*active.given == page.entries.size()) {
    active.unrecorded |= std::exchange(reader.position, page.next) != page.next;
    active.given.reset();
    page = {};
  }
  if (reader.has_ended()) {
    EndReplay(*session, reader, reader.missed > 0 ? "it has skipped messages" : "it is complete");
    return false;
  }
  if (moved) Record(*session, reader, &active);
  OpenGate(&active);
  if (active.given) return left_ <= 0 || KeepPage(*session, reader, &active);
  Ask(*session, reader, &active);
  return false;
}

// The pace begins anew for a holder whose clients have taken most of what they were given.
void Readers::Tick() {
  std::map<UserKey, uint64_t> held;
  std::set<uint64_t> counted;
  for (const auto& [id, active] : active_) {
    const Session* const session =
        paces_.contains(active.holder) ? sessions_.Find(active.session) : nullptr;
    if (session != nullptr && session->connected() && counted.insert(session->token()).second)
      held[active.holder] += UntakenBytes(*session, connections_[session->connection]);
  }
  const uint64_t little = env_.PartOf(env_.limits.max_client_memory) / 8;
  std::erase_if(paces_, [&](const auto& each) { return held[each.first] < little; });
  for (auto each = active_.begin(); each != active_.end();)
    Review((each++)->first);
}

void Readers::Review(uint64_t id) {
  constexpr TimeMs kRecordEveryMs = 10'000;  // a position that has moved past others' messages
  Active& active = active_.at(id);
  Session* const session = sessions_.Find(active.session);
  if (session == nullptr) return Rest(id);
  StreamReader& reader = *Find(*session, active.key);
  const bool gone = !reader.replay && !session->connected();
  // The stream does not answer, so "latest" has to be told by the clock.
  if (gone || env_.now >= active.added_at + StreamRequest::kRepeatMs || active.warned) {
    if (reader.position.since == kNever && !active.given) {
      reader.position.since = active.added_at;
      active.asked = {};
      Record(*session, reader, &active);
    }
    OpenGate(&active);
  }
  if (active.unrecorded && (gone || env_.now >= active.recorded_at + kRecordEveryMs))
    Record(*session, reader, &active);
  if (gone) return Rest(id);
  if (reader.replay && env_.options.has_all_queues && cluster_.Serves(session->key) &&
      FindStream(env_.options.streams, reader.stream) == nullptr)
    return reader.has_ended() ? Forget(*session, reader) : EndReplay(*session, reader, kStreamGone);
  if (!reader.replay && FollowSuccessor(*session, &reader)) return;
  if (active.asked != OwnerOf(active.stream) || !cluster_.IsUp(active.asked) ||
      env_.now >= active.asked_at + StreamRequest::kRepeatMs)
    Ask(*session, reader, &active);
}

bool Readers::FollowSuccessor(Session& session, StreamReader* reader) {
  if (!env_.options.has_all_queues || !cluster_.Serves(session.key) ||
      FindStream(env_.options.streams, reader->stream) != nullptr)
    return false;
  const std::vector<std::string> successors = StreamsFor(env_, reader->filter);
  if (successors.empty()) return false;
  NoteMissed(session, reader, StreamReader::kUnknown);
  Rest(reader->id);
  reader->stream = successors.front();
  reader->position = {};
  Record(session, *reader, &Activate(session, reader));
  return true;
}

std::vector<Readers::Progress> Readers::replays() {
  std::vector<Progress> all;
  for (const auto& [id, active] : active_) {
    Session* const session = sessions_.Find(active.session);
    if (session == nullptr || session->of_client()) continue;
    const StreamReader& reader = *Find(*session, active.key);
    const uint64_t left = reader.replay->end - std::min(reader.replay->end, reader.position.next);
    all.push_back({reader.stream, session->client_id(), left, reader.missed});
  }
  return all;
}

}  // namespace skein::shard::streams

#include "broker/shard/streams/readers.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "broker/shard/streams/server.h"
#include "broker/shard/streams/wish.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::streams {

using session::Session;
using session::StreamReader;
using session::StreamSource;

namespace {

// The target of a replay has no user.
std::string_view HolderOfReaders(const Session& session) {
  return session.of_client() ? session.holder() : session.client_id();
}

uint64_t UntakenBytes(const Session& session, const Connection& connection) {
  const session::Outbound* const outbound = session.outbound_if_any();
  return std::max<uint64_t>(connection.out.bytes(), outbound == nullptr ? 0 : outbound->bytes());
}

bool HasMessages(const std::vector<Pull>& pulls) {
  return std::ranges::any_of(pulls, [](const Pull& pull) { return pull.head() != nullptr; });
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
  const UserKey holder = KeyOfUser(HolderOfReaders(session));
  const bool full = std::ranges::any_of(reader.sources, [&](const StreamSource& source) {
    const auto count = counts_.find({source.stream, holder});
    return count != counts_.end() && count->second >= kMaxReaders;
  });
  return full ? "a user or tenant has 1,000 readers of a stream at most" : nullptr;
}

void Readers::Add(Session& session, StreamReader reader, Gate* gate) {
  const StreamReader* const known = Find(session, reader.key);
  if (known != nullptr && known->offset == reader.offset &&
      HasStreamIn(env_.options.streams, *known)) {
    reader.sources = known->sources;
    reader.missed = known->missed;
  }
  Remove(session, reader.key);
  StreamReader& added = session.notes().readers.emplace_back(std::move(reader));
  Active& active = Activate(session, &added, Choice::For(env_, added));
  Record(session, added, &active);
  if (session.recorded()) gate->lsn = journal_.last();
  if (added.replay) return;
  just_added_.push_back(added.id);
  if (added.has_begun()) return;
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
    Activate(session, &reader, Choice::For(env_, reader));
  }
}

Readers::Active& Readers::Activate(Session& session, StreamReader* reader,
                                   std::optional<Choice> choice) {
  reader->id = last_id_ + 1;
  const UserKey holder = KeyOfUser(HolderOfReaders(session));
  Active& active = active_[reader->id] = {{session.slot(), session.token()}, reader->key, holder};
  active.added_at = env_.now;
  if (choice) {
    active.pulls.emplace_back(choice->stream());
  } else {
    JoinSources(&reader->sources);
    for (const StreamSource& source : reader->sources)
      active.pulls.emplace_back(source.stream);
  }
  active.choice = std::move(choice);
  last_id_ += active.pulls.size();
  for (size_t index = 0; index < active.pulls.size(); ++index) {
    ++counts_[{active.pulls[index].stream(), holder}];
    Ask(session, *reader, &active, index);
  }
  return active;
}

// It gets new ids, so that a late page of one stream is not taken for another's.
Readers::Active& Readers::Restart(Session& session, StreamReader* reader,
                                  std::optional<Choice> choice) {
  Active& last = active_.at(reader->id);
  const publish::Asker gate = std::exchange(last.gate, {});
  std::tuple kept(last.added_at, last.suback, last.unrecorded, last.adapted,
                  std::move(last.recent));
  Rest(reader->id);
  Active& next = Activate(session, reader, std::move(choice));
  next.gate = gate;
  std::tie(next.added_at, next.suback, next.unrecorded, next.adapted, next.recent) =
      std::move(kept);
  return next;
}

void Readers::OnRedefined() {
  for (auto& [id, active] : active_)
    active.adapted = false;
}

bool Readers::Adapt(Session& session, StreamReader* reader, std::optional<size_t> passed) {
  if (!env_.options.has_all_queues || !cluster_.Serves(session.key)) return false;
  Active& active = active_.at(reader->id);
  if (std::exchange(active.adapted, true) && !passed) return false;
  const Adapted result = AdaptSources(env_, reader, passed);
  active.recent.Fit(env_, *reader);
  if (result == Adapted::kUnchanged && !active.choice) return false;
  if (result == Adapted::kReplaced) NoteMissed(session, reader, StreamReader::kUnknown);
  Record(session, *reader, &Restart(session, reader, Choice::For(env_, *reader)));
  return true;
}

void Readers::Rest(uint64_t id) {
  auto node = active_.extract(id);
  if (node.empty()) return;
  Active& active = node.mapped();
  OpenGate(&active);
  for (const Pull& pull : active.pulls) {
    mail_.Post(pull.request().to, StreamRequest{StreamRequest::Kind::kLeave, id++, pull.stream()});
    const auto count = counts_.find({pull.stream(), active.holder});
    if (--count->second == 0) counts_.erase(count);
  }
}

void Readers::OpenGate(Active* active) {
  if (active->gate.token != kNoToken)
    tracker_.Answer(std::exchange(active->gate, {}), journal_.last(), /*refused=*/false);
}

void Readers::Record(Session& session, const StreamReader& reader, Active* active) {
  active->recorded_at = env_.now;
  active->unrecorded = false;
  if (!session.recorded()) return;
  std::string encoded = EncodeStreamReader(reader, env_.ClusterVersion());
  journal_.Record(session, session::Subscribed{reader.key, reader.options, {}, std::move(encoded)},
                  nullptr);
}

void Readers::EndReplay(Session& session, const StreamReader& reader, const char* why) {
  env_.Log(LogLevel::kInfo, "stream.replay_ended",
           {{"stream", StreamNamesOf(reader)},
            {"into", session.client_id()},
            {"skipped", TextOfMissed(reader.missed)},
            {"text", why}});
  if (reader.missed == 0 || !reader.has_ended()) return Forget(session, reader);
  Active& active = active_.at(reader.id);
  Pull& pull = active.pulls.front();
  pull.Reopen();
  mail_.Post(std::exchange(pull.request().to, {}),
             StreamRequest{StreamRequest::Kind::kLeave, reader.id, pull.stream()});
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

void Readers::Ask(const Session& session, const StreamReader& reader, Active* active,
                  size_t index) {
  if (reader.has_ended()) return;
  Pull& pull = active->pulls[index];
  const size_t source = active->choice ? active->choice->source() : index;
  const bool declared = FindStream(env_.options.streams, pull.stream()) != nullptr;
  const ShardAddress owner = OwnerOf(pull.stream());
  Pull::Request& open = pull.request();
  open.to = declared && cluster_.IsUp(owner) ? owner : ShardAddress();
  open.at = env_.now;
  open.from = active->choice ? active->choice->position() : reader.sources[source].position;
  if (active->pulls.size() > 1 && !pull.at_end()) open.from = Impatient(open.from);
  if (!declared) return;
  const bool reads = pull.state() == Pull::State::kAsking;
  mail_.Post(owner, StreamRequest{reads ? StreamRequest::Kind::kRead : StreamRequest::Kind::kRenew,
                                  reader.id + index, pull.stream(), FilterToAsk(reader, source),
                                  pull.holds() ? pull.page().next : open.from,
                                  std::string(HolderOfReaders(session)),
                                  std::string(session.client_id())});
}

void Readers::OnPage(StreamPage page) {
  const auto behind = active_.upper_bound(page.reader);
  if (behind == active_.begin()) return;
  auto& [id, active] = *std::prev(behind);
  if (page.reader - id >= active.pulls.size()) return;
  Pull& pull = active.pulls[page.reader - id];
  Session* const session = sessions_.Find(active.session);
  StreamReader* const reader = session == nullptr ? nullptr : Find(*session, active.key);
  if (reader == nullptr || reader->has_ended() || pull.state() != Pull::State::kAsking ||
      page.asked != pull.request().from)
    return;
  if (page.status == StreamPage::Status::kUnavailable) {
    pull.request().to = {};
  } else if (page.status == StreamPage::Status::kTooManyReaders) {
    pull.request().refused = true;
    if (std::exchange(active.warned, true)) return;
    OpenGate(&active);
    if (env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, {}, session->client_id()}, env_.now))
      env_.Log(LogLevel::kWarn, "stream.too_many_readers",
               {{"stream", pull.stream()}, {"client_id", session->client_id()}});
  } else if (active.choice) {
    OnCandidatesPage(*session, reader, page);
  } else {
    if (!page.entries.empty()) active.page_at = env_.now;
    pull.Hold(std::move(page));
    Enqueue(id);
  }
}

void Readers::OnCandidatesPage(Session& session, StreamReader* reader, const StreamPage& page) {
  Active& active = active_.at(reader->id);
  if (!active.choice->Judge(env_, page, *reader)) return Ask(session, *reader, &active, 0);
  if (!active.choice->Advance()) std::exchange(active.choice, {})->Decide(&reader->sources);
  Restart(session, reader, std::move(active.choice));
}

void Readers::Enqueue(uint64_t id) {
  const auto found = active_.find(id);
  if (found != active_.end() && !std::exchange(found->second.queued, true))
    with_page_.Push({.tenant = found->second.holder}, id);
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
  for (const uint64_t id : waiting)
    Enqueue(id);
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

bool Readers::KeepPages(const Session& session, const StreamReader& reader, Active* active) {
  const auto known = stalls_.find(session.token());
  const bool no_room = !feeder_.HasRoom(session, reader.options.qos);
  const bool hopeless = no_room && known != stalls_.end() && known->second.no_room;
  const bool waits_for_pace = !no_room && !KeepsPace(active->holder);
  const TimeMs hold_ms = waits_for_pace ? 4 * kHoldMs : kHoldMs;
  if (reader.replay || !HasMessages(active->pulls) ||
      (!hopeless && env_.now < active->page_at + hold_ms))
    return true;
  Stall& stall = stalls_[session.token()];
  std::erase_if(stall.readers, [this](uint64_t id) { return !active_.contains(id); });
  if (std::ranges::count(stall.readers, reader.id) == 0) stall.readers.push_back(reader.id);
  stall.no_room = no_room;
  for (size_t index = 0; index < active->pulls.size(); ++index) {
    if (active->pulls[index].head() == nullptr) continue;
    active->pulls[index].Stall();
    Ask(session, reader, active, index);
  }
  return std::ranges::any_of(active->pulls, &Pull::holds);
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
  for (size_t index = 0; index < active.pulls.size(); ++index) {
    if (active.pulls[index].state() != Pull::State::kStalled) continue;
    active.pulls[index].Reopen();
    Ask(*session, *reader, &active, index);
  }
  return true;
}

void Readers::Weigh(Tally* memory) const {
  for (const auto& [id, active] : active_) {
    uint64_t bytes = 0;
    for (const Pull& pull : active.pulls) {
      for (const StreamPage::Entry& entry : pull.page().entries)
        bytes += entry.message->cost();
    }
    if (bytes > 0) memory->Add(active.holder, bytes);
  }
}

void Readers::NoteMissed(const Session& session, StreamReader* reader, uint64_t missed) {
  reader->AddMissed(missed);
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue, {{}, {}, session.client_id()}, env_.now))
    return;
  env_.Log(LogLevel::kWarn, "stream.reader_passed",
           {{"stream", StreamNamesOf(*reader)},
            {"client_id", session.client_id()},
            {"missed", TextOfMissed(missed)}});
}

bool Readers::HandOn(uint64_t id) {
  const auto found = active_.find(id);
  Session* const session = found == active_.end() ? nullptr : sessions_.Find(found->second.session);
  if (session == nullptr) return false;
  Active& active = found->second;
  active.queued = false;
  StreamReader& reader = *Find(*session, active.key);
  if (!cluster_.Serves(session->key)) return KeepPages(*session, reader, &active);
  if (Adapt(*session, &reader)) return false;
  if (const auto stall = stalls_.find(session->token()); stall != stalls_.end())
    stall->second.next_at = 0;
  if (HasMessages(active.pulls) && !reader.replay && session->connected()) {
    const Connection& connection = connections_[session->connection];
    if (connection.held != nullptr && connection.held->Waits(active.suback))
      return KeepPages(*session, reader, &active);
  }
  if (reader.replay && reader.replay->end == 0) reader.replay->end = active.pulls[0].page().end;
  for (size_t index = 0; index < active.pulls.size(); ++index) {
    const uint64_t missed = active.pulls[index].page().missed;
    if (missed > 0 && Adapt(*session, &reader, index)) return false;
  }
  bool moved = GiveMessages(*session, &reader, &active);
  for (size_t index = 0; index < active.pulls.size(); ++index) {
    Pull& pull = active.pulls[index];
    if (!pull.holds() || pull.head() != nullptr) continue;
    const StreamPage& page = pull.page();
    moved |= page.asked.life == 0 || page.missed > 0;
    if (page.missed > 0) NoteMissed(*session, &reader, page.missed);
    active.unrecorded |= std::exchange(reader.sources[index].position, page.next) != page.next;
    pull.Reopen();
    Ask(*session, reader, &active, index);
  }
  if (reader.has_ended()) {
    EndReplay(*session, reader, reader.missed > 0 ? "it has skipped messages" : "it is complete");
    return false;
  }
  if (moved) Record(*session, reader, &active);
  if (reader.has_begun()) OpenGate(&active);
  return HasMessages(active.pulls) && (left_ <= 0 || KeepPages(*session, reader, &active));
}

bool Readers::GiveMessages(Session& session, StreamReader* reader, Active* active) {
  const int before = left_;
  for (; left_ > 0 && KeepsPace(active->holder); --left_) {
    const std::optional<size_t> index = NextInTime(active->pulls);
    if (!index) break;
    Pull& pull = active->pulls[*index];
    const StreamPage::Entry& entry = *pull.head();
    if (reader->replay) {
      if (entry.sequence < reader->replay->end && !feeder_.Refill(session, reader, entry)) break;
    } else if (BelongsTo(env_, *reader, *index, entry.message->topic(), MomentOf(entry).first) &&
               !active->recent.Has(*entry.message)) {
      if (!feeder_.GiveToClient(session, reader, entry)) break;
      active->recent.Add(*entry.message);
      CountToPace(session, active->holder, entry.message->cost());
    }
    StreamSource& source = reader->sources[*index];
    source.position = {pull.page().next.life, entry.sequence + 1};
    source.reached = entry.time;
    pull.Pop();
  }
  return left_ != before;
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
    for (size_t index = 0; index < reader.sources.size(); ++index) {
      session::StreamPosition& position = reader.sources[index].position;
      if (position.since != kNever || (!active.choice && active.pulls[index].holds())) continue;
      position.since = active.added_at;
      if (!active.choice) active.pulls[index].request().to = {};
      Record(*session, reader, &active);
    }
    OpenGate(&active);
  }
  if (active.unrecorded && (gone || env_.now >= active.recorded_at + kRecordEveryMs))
    Record(*session, reader, &active);
  if (gone) return Rest(id);
  if (reader.replay && env_.options.has_all_queues && cluster_.Serves(session->key) &&
      !HasStreamIn(env_.options.streams, reader))
    return reader.has_ended() ? Forget(*session, reader) : EndReplay(*session, reader, kStreamGone);
  if (Adapt(*session, &reader)) return;
  for (size_t index = 0; index < active.pulls.size(); ++index) {
    const Pull::Request& open = active.pulls[index].request();
    if (open.to != OwnerOf(active.pulls[index].stream()) || !cluster_.IsUp(open.to) ||
        env_.now >= open.at + StreamRequest::kRepeatMs)
      Ask(*session, reader, &active, index);
  }
}

std::vector<Readers::Progress> Readers::replays() {
  std::vector<Progress> all;
  for (const auto& [id, active] : active_) {
    Session* const session = sessions_.Find(active.session);
    if (session == nullptr || session->of_client()) continue;
    const StreamReader& reader = *Find(*session, active.key);
    const StreamSource& source = reader.sources.front();
    const uint64_t left = reader.replay->end - std::min(reader.replay->end, source.position.next);
    all.push_back({source.stream, session->client_id(), left, reader.missed});
  }
  return all;
}

}  // namespace skein::shard::streams

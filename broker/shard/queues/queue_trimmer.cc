#include "broker/shard/queues/queue_trimmer.h"

#include <algorithm>
#include <utility>

namespace skein::shard::queues {
namespace {

using session::Delivery;
using session::QueueExpiry;
using session::Room;
using session::Session;
using session::StoredDelivery;
using session::StoredQueue;

// Pauses between sweeps keep a long queue cheap: kRestAPageMs for each page after the first, and a
// millisecond for each kMessagesAMs messages in memory.
constexpr TimeMs kRestAPageMs = 50;
constexpr uint64_t kMessagesAMs = 1'000;
constexpr TimeMs kRestAtMostHolesMs = 60'000;
constexpr size_t kJobsATurn = 256;

bool IsNodeQuota(Room bound) {
  return bound == Room::kGivesWay || bound == Room::kConnectorGivesWay;
}

}  // namespace

TimeMs QueueTrimmer::SweepDue(const Session& session, bool thorough) {
  if (session.of_stream) return kNever;  // its readers skip what has expired
  const StoredQueue::Expiries expiries = session.stored.expiries;
  const bool unknown = expiries == StoredQueue::Expiries::kUnknown ||
                       (thorough && expiries == StoredQueue::Expiries::kNoneAtHead);
  const session::QueueNotes* const notes = session.notes_if_any();
  if (notes == nullptr) return unknown ? 0 : kNever;
  return std::max(unknown ? 0 : notes->expiry.earliest, notes->next_sweep);
}

// --- jobs ---

QueueTrimmer::Job& QueueTrimmer::JobOf(const Session& session) {
  const auto [found, added] = jobs_.try_emplace(session.token());
  if (added) {
    found->second.session = {session.slot(), session.token()};
    waiting_.push_back(session.token());
  }
  return found->second;
}

void QueueTrimmer::Await(Job* job) {
  if (!std::exchange(job->awaited, true)) ++awaited_;
}

bool QueueTrimmer::Defer(Session& session, Room bound) {
  if (session.stored.messages == 0) return false;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  const auto found = jobs_.find(session.token());
  // A freshly loaded queue keeps its bound strictly: most queues have no expiring message.
  const bool known = session.stored.expiries == StoredQueue::Expiries::kKnown;
  const bool makes_room = found != jobs_.end()
                              ? bounds.drops_oldest || found->second.phase != Job::Phase::kCut
                              : SweepDue(session, false) <= env_.now;
  if (!(known && makes_room) && !(bounds.drops_oldest && session.stored.holes > 0)) return false;
  CutBack(session, bound);
  return true;
}

void QueueTrimmer::CutBack(Session& session, Room bound) {
  if (bound == Room::kFullUser || bound == Room::kFullTotal)
    return Cut(session, session.held_bytes(), bound);
  Job& job = JobOf(session);
  job.thorough = true;
  if (job.bound != Room::kFree) return;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  job.bound = bound;
  // Messages that were queued before the bound was lowered stay.
  job.keep_messages = std::max(bounds.messages, session.unsent_messages());
  job.keep_bytes = std::max(bounds.bytes, session.held_bytes());
}

void QueueTrimmer::Sweep(Session& session, bool thorough) {
  const bool known = jobs_.contains(session.token());
  Job& job = JobOf(session);
  job.thorough = thorough || (known && job.thorough);
  Await(&job);
}

void QueueTrimmer::Cut(Session& session, uint64_t keep_bytes, Room bound) {
  Job& job = JobOf(session);
  if (!IsNodeQuota(job.bound)) job.bound = bound;
  job.keep_bytes = std::min(job.keep_bytes, keep_bytes);
  Await(&job);
}

void QueueTrimmer::TrimPortions(Session& session, bool awaited) {
  const bool known = jobs_.contains(session.token());
  Job& job = JobOf(session);
  job.thorough &= known;
  if (awaited) Await(&job);
}

bool QueueTrimmer::RunSome() {
  for (size_t left = kJobsATurn; !waiting_.empty() && pages_.free_reads > 0; --left) {
    if (left == 0) return true;
    Job& job = jobs_.at(waiting_.front());
    waiting_.pop_front();
    Advance(&job, sessions_.Find(job.session));
  }
  return false;
}

void QueueTrimmer::Advance(Job* job, Session* session) {
  if (session == nullptr) return Finish(*job);
  if (!cluster_.Serves(session->key)) {
    if (job->phase == Job::Phase::kSweep) {
      job->left.Append(job->known);
      EndSweep(job, *session);
    }
    quota_.NoteSweep(SweepDue(*session, false), SweepDue(*session, true));
    return Finish(*job);
  }
  if (job->phase == Job::Phase::kWaiting) BeginSweep(job, *session);
  if (job->phase == Job::Phase::kSweep) {
    if (session->stored.messages > 0 && job->cursor.next() <= job->last) return Read(job, *session);
    session->stored.expiries = StoredQueue::Expiries::kKnown;
    EndSweep(job, *session);
  }
  job->page = Job::Page::kEnd;
  if (session->portions() != nullptr ? ReadForPortions(job, *session) : ReadForCut(job, *session))
    return;
  if (IsNodeQuota(job->bound) && IsOver(*job, *session))
    session->notes().uncut = session->held_bytes();
  quota_.NoteSweep(SweepDue(*session, false), SweepDue(*session, true));
  quota_.Review(*session);
  Finish(*job);
}

void QueueTrimmer::Read(Job* job, const Session& session) {
  pages_.Read(session, session.stored.last_lsn, &job->cursor, job);
}

void QueueTrimmer::TakePages() {
  while (const auto read = pages_.Take())
    OnPage(read->purpose, read->page);
}

void QueueTrimmer::OnPage(Job* job, const CursorPage& page) {
  Session* const session = sessions_.Find(job->session);
  if (session != nullptr && cluster_.Serves(session->key) && !page.stale) {
    if (job->phase == Job::Phase::kSweep) {
      SweepPage(job, *session, page);
    } else if (job->page != Job::Page::kEnd) {
      const uint64_t next = page.end ? std::max(page.next, job->last + 1) : page.next;
      if (job->page == Job::Page::kCount) portions_.CountPage(*session, page.entries, next);
      if (job->page == Job::Page::kPortions) CutPortions(*job, *session, page, next);
    } else if (session->Bounds(env_.limits).drops_oldest) {
      CutOldest(job, *session, page);
    } else {
      CutNewest(job, *session, page);
    }
    if (session->connected()) stored_.Fetch(session);
  }
  Advance(job, session);
}

void QueueTrimmer::Finish(const Job& job) {
  if (job.awaited) --awaited_;
  const uint64_t token = job.session.token;
  jobs_.erase(token);
}

// --- what has expired ---

bool QueueTrimmer::SweepMemory(Session& session) {
  if (session.stored.messages > 0 || SweepDue(session, true) > env_.now ||
      jobs_.contains(session.token()))
    return false;
  const uint64_t before = session.waiting_messages();
  session.stored.expiries = StoredQueue::Expiries::kKnown;
  session.notes().expiry = RemoveExpired(session);
  session.notes().next_sweep = env_.now + static_cast<TimeMs>(before / kMessagesAMs);
  return session.waiting_messages() < before;
}

QueueExpiry QueueTrimmer::RemoveExpired(Session& session) {
  QueueExpiry left;
  session::Outbound* const outbound = session.outbound_if_any();
  if (outbound == nullptr) return left;
  for (size_t count = outbound->queued(); count > 0; --count) {
    Delivery delivery = outbound->TakeFront();
    if (delivery.message->expired(env_.ExpiryNow())) {
      stored_.EndLoaded(&session, delivery, Fate::Dropped(DropReason::kExpired));
    } else {
      left.Append(delivery.message->expires_at(), delivery.sequence);
      outbound->Enqueue(std::move(delivery));
    }
  }
  return left;
}

// The expiries of messages that arrive during the sweep are noted apart; EndSweep() adds them.
void QueueTrimmer::BeginSweep(Job* job, Session& session) {
  job->last = session.last_sequence();
  job->below = job->last + 1;
  job->phase = Job::Phase::kCut;
  if (SweepDue(session, job->thorough) > env_.now) return;
  job->phase = Job::Phase::kSweep;
  if (session.notes_if_any() != nullptr) job->known = std::exchange(session.notes().expiry, {});
  job->left = RemoveExpired(session);
  const bool known = session.stored.expiries == StoredQueue::Expiries::kKnown;
  job->cursor.Seek(std::max(FirstStored(session), known ? job->known.from : 0));
}

void QueueTrimmer::SweepPage(Job* job, Session& session, const CursorPage& page) {
  StoredQueue& stored = session.stored;
  const bool known = stored.expiries == StoredQueue::Expiries::kKnown;
  bool at_head = page.from <= FirstStored(session);
  bool any_expires = job->known.earliest != kNever;
  ++job->pages;
  for (const StoredDelivery& entry : page.entries) {
    if (entry.packet_id != 0 || entry.sequence > job->last) continue;
    const TimeMs at = entry.message->expires_at();
    const bool waits = StillWaits(session, entry);
    const bool expired = waits && at <= env_.ExpiryNow();
    const bool makes_hole = expired && !at_head && !job->in_run;
    any_expires |= at != kNever;
    if (waits && at_head) stored_.SkipTo(&session, entry.sequence);
    // A tenant's expiries must not use up the gaps that spare the other tenants.
    if (makes_hole &&
        stored.holes >= (session.portions() == nullptr ? kMostHoles : kMostHoles / 2)) {
      job->left.Append({at, job->known.latest, job->known.disorder, entry.sequence});
      return EndSweep(job, session, kRestAtMostHolesMs);
    }
    if (known && at != kNever &&
        at - job->known.disorder > env_.ExpiryNow()) {  // no later message has expired
      job->left.Append(
          {at - job->known.disorder, job->known.latest, job->known.disorder, entry.sequence});
      return EndSweep(job, session);
    }
    job->in_run = expired;
    if (expired) {
      stored.holes += makes_hole ? 1 : 0;
      stored_.End(&session, entry, Fate::Dropped(DropReason::kExpired));
    } else {
      job->left.Append(at, entry.sequence);
      at_head &= !waits;
    }
  }
  if (page.end) job->cursor.Seek(job->last + 1);
  if (known || job->thorough || any_expires || job->pages > 1 || page.end) return;
  stored.expiries = StoredQueue::Expiries::kNoneAtHead;
  EndSweep(job, session);
}

void QueueTrimmer::EndSweep(Job* job, Session& session, TimeMs rest_ms) {
  job->phase = Job::Phase::kCut;
  job->below = session.last_sequence() + 1;
  if (session.notes_if_any() == nullptr && job->left.earliest == kNever && rest_ms == 0) return;
  session::QueueNotes& notes = session.notes();
  job->left.Append(notes.expiry);
  notes.expiry = job->left;
  const uint64_t in_memory = session.waiting_messages() - session.stored.messages;
  notes.next_sweep = env_.now + rest_ms + static_cast<TimeMs>(in_memory / kMessagesAMs) +
                     (kRestAPageMs * (std::max(job->pages, 1U) - 1));
}

// --- what is over a bound ---

bool QueueTrimmer::IsOver(const Job& job, const Session& session) const {
  if (session.unsent_messages() <= 1 && session::IsOwnBound(job.bound) &&
      session.Bounds(env_.limits).keeps_newest())
    return false;
  return session.unsent_messages() > job.keep_messages || session.held_bytes() > job.keep_bytes;
}

bool QueueTrimmer::ReadForCut(Job* job, Session& session) {
  if (!IsOver(*job, session)) return false;
  const session::QueueBounds bounds = session.Bounds(env_.limits);
  if (bounds.refuses) return false;  // the queue's rule has changed
  const StoredQueue& stored = session.stored;
  const uint64_t first = FirstStored(session);
  job->below = std::min(job->below, session.last_sequence() + 1);
  const bool any_stored = stored.messages > 0 && first < job->below;
  if (bounds.drops_oldest || !any_stored) CutMemory(*job, session, bounds.drops_oldest);
  if (!any_stored || !IsOver(*job, session)) return false;
  if (!bounds.drops_oldest && job->span == 0) {
    const uint64_t each = std::max<uint64_t>(stored.bytes / stored.messages, 1);
    const uint64_t bytes = session.held_bytes() - std::min(job->keep_bytes, session.held_bytes());
    const uint64_t messages =
        session.unsent_messages() - std::min(job->keep_messages, session.unsent_messages());
    job->span = std::min({std::max(messages, bytes / each), kPageBytes / each / 2,
                          uint64_t{kPageMessages} - 1}) +
                1;
  }
  job->cursor.Seek(bounds.drops_oldest ? first
                                       : job->below - std::min(job->span, job->below - first));
  Read(job, session);
  return true;
}

void QueueTrimmer::CutMemory(const Job& job, Session& session, bool oldest) {
  session::Outbound* const outbound = session.outbound_if_any();
  while (outbound != nullptr && !outbound->queue_empty() && IsOver(job, session)) {
    const Delivery delivery = oldest ? outbound->TakeFront() : outbound->TakeBack();
    stored_.EndLoaded(&session, delivery, Fate::AtBound(job.bound));
  }
}

void QueueTrimmer::CutOldest(Job* job, Session& session, const CursorPage& page) {
  if (page.from > FirstStored(session)) return;  // the page was read for CutNewest()
  CutMemory(*job, session, true);
  job->below = page.end ? 0 : UINT64_MAX;
  for (const StoredDelivery& entry : page.entries) {
    if (!StillWaits(session, entry)) continue;
    job->below = UINT64_MAX;
    stored_.SkipTo(&session, entry.sequence);
    if (!IsOver(*job, session)) return;
    stored_.End(&session, entry, Fate::AtBound(job->bound));
  }
}

// Pages are read forwards, and there may be long gaps: the span is doubled after an empty page and
// halved after one that does not reach the end.
void QueueTrimmer::CutNewest(Job* job, Session& session, const CursorPage& page) {
  if (!page.end && page.next < job->below) {
    job->span = std::clamp<uint64_t>((job->below - page.from) / 2, 1, job->below - page.next);
    return;
  }
  bool any = false;
  for (auto entry = page.entries.rbegin(); entry != page.entries.rend(); ++entry) {
    if (entry->sequence >= job->below || !StillWaits(session, *entry)) continue;
    if (!IsOver(*job, session)) return;
    if (!std::exchange(any, true) && session.stored.holes == 0) session.stored.holes = 1;
    stored_.End(&session, *entry, Fate::AtBound(job->bound));
  }
  job->span = any ? 0 : 2 * (job->below - page.from);
  job->below = page.from;
}

// --- a queue of several tenants ---

// A cut frees a sixty-fourth more than it must, because each one reads a page.
Room QueueTrimmer::WhyGivesWay(const Job& job, const Session& session,
                               session::SeatNumber seat) const {
  using Measure = Portions::Measure;
  const auto lowered = [](uint64_t keep) { return keep - (keep / 64); };
  if (const Portions::Portion* const portion = session.portions()->Find(seat)) {
    const uint64_t bytes = portion->held[Measure::kBytes];
    if (bytes > lowered(portion->limit()) &&
        (bytes > portion->limit() || session.Bounds(env_.limits).drops_oldest))
      return Portions::BoundOf(session, *portion);
  }
  const bool too_many = session.unsent_messages() > lowered(job.keep_messages);
  if (!too_many && session.held_bytes() <= lowered(job.keep_bytes)) return Room::kFree;
  const Measure measure = too_many ? Measure::kMessages : Measure::kBytes;
  const bool gives_way = Portions::HeldBy(session, seat)[Measure::kMessages] > 0 &&
                         Portions::IsLargest(session, seat, measure);
  return gives_way ? job.bound : Room::kFree;
}

bool QueueTrimmer::ReadForPortions(Job* job, Session& session) {
  session::TenantPortions& portions = *session.portions();
  const auto read = [&](Job::Page page, uint64_t from) {
    job->page = page;
    job->last = session.last_sequence();
    job->cursor.Seek(std::max(from, FirstStored(session)));
    Read(job, session);
    return true;
  };
  if (session.stored.messages == 0) portions.uncounted_last = 0;
  if (!portions.counted()) return read(Job::Page::kCount, portions.uncounted_from);
  if (session.Bounds(env_.limits).refuses) return false;
  if (!Portions::IsMixed(session) && portions.occupied() == 1) {
    const Portions::Portion& only = *portions.Find(portions.Only());
    if (const uint64_t bytes = only.held[Portions::Measure::kBytes]; bytes > only.limit()) {
      job->keep_bytes =
          std::min(job->keep_bytes,
                   session.held_bytes() - std::min(session.held_bytes(), bytes - only.limit()));
      if (job->bound == Room::kFree) job->bound = Portions::BoundOf(session, only);
    }
  }
  if (!Portions::IsMixed(session) || !ChoosesTenants(session)) return ReadForCut(job, session);
  if (job->bound == Room::kFullTenant) {  // set above, while one tenant had the whole queue
    job->bound = Room::kFree;
    job->keep_bytes = UINT64_MAX;
  }
  CutPortionsInMemory(*job, session);
  uint64_t from =
      WhyGivesWay(*job, session, 0) != Room::kFree ? portions.first_of_rest : UINT64_MAX;
  for (const auto& [seat, portion] : portions.all()) {
    if (portion.first < from && WhyGivesWay(*job, session, seat) != Room::kFree)
      from = portion.first;
  }
  return session.stored.messages > 0 && from <= session.last_sequence() &&
         read(Job::Page::kPortions, from);
}

void QueueTrimmer::CutPortionsInMemory(const Job& job, Session& session) {
  session::Outbound* const outbound = session.outbound_if_any();
  if (outbound == nullptr) return;
  std::vector<std::pair<uint64_t, session::SeatNumber>> waiting;
  outbound->ForEach([&waiting](const Delivery& each, PacketId sent_as) {
    if (sent_as == 0) waiting.emplace_back(each.sequence, each.portion);
    return true;
  });
  for (const auto& [sequence, seat] : waiting) {
    const Room bound = WhyGivesWay(job, session, seat);
    if (bound == Room::kFree) continue;
    if (const std::optional<Delivery> taken = outbound->Take(sequence))
      stored_.EndLoaded(&session, *taken, Fate::AtBound(bound));
  }
}

// Moves each Portion::first within the page on, so that no cut reads the spared messages again.
void QueueTrimmer::CutPortions(const Job& job, Session& session, const CursorPage& page,
                               uint64_t next) {
  session::TenantPortions& portions = *session.portions();
  if (!portions.counted()) return;
  bool at_head = page.from <= FirstStored(session);
  const auto pass = [&](uint64_t* first) {
    if (at_head || *first >= page.from) *first = std::max(*first, next);
  };
  pass(&portions.first_of_rest);
  for (auto& [seat, portion] : portions.all())
    pass(&portion.first);
  uint64_t behind_spared = page.from;  // any other sequence follows a gap
  for (const StoredDelivery& entry : page.entries) {
    if (!StillWaits(session, entry)) continue;
    if (at_head) StoredQueues::SkipTo(&session, entry.sequence);
    const session::SeatNumber seat = portions_.Find(session, entry);
    const bool follows_gap = entry.sequence != behind_spared;
    if (const Room bound = WhyGivesWay(job, session, seat); bound != Room::kFree) {
      if (!at_head && !follows_gap) ++session.stored.holes;
      stored_.End(&session, entry, Fate::AtBound(bound));
      continue;
    }
    // The next cut begins inside the gap, and so sees that it makes no new one.
    uint64_t& first = seat == 0 ? portions.first_of_rest : portions.Find(seat)->first;
    first = std::min(first, entry.sequence - (follows_gap ? 1 : 0));
    behind_spared = entry.sequence + 1;
    at_head = false;
  }
}

}  // namespace skein::shard::queues

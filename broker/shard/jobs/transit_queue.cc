#include "broker/shard/jobs/transit_queue.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::jobs {

size_t TransitQueue::Count(std::string_view group) const {
  const auto is_of = [group](const TransitJob& job) { return job.group.text() == group; };
  return static_cast<size_t>(std::ranges::count_if(items, is_of) +
                             std::ranges::count_if(unstored, is_of));
}

session::SessionImage TransitQueue::ToImage(TimeMs now) const {
  session::SessionImage image;
  image.key = key;
  image.client_id = client_id;
  image.user_name = user_name;
  image.disconnected_at = now;
  image.queued_bytes = charge ? charge->bytes() : 0;
  return image;
}

void TransitQueue::Restore(const session::SessionImage& image, TimeMs now) {
  doubt_since = now;
  // Unlike the pages that it offers, a declared queue has a subscription.
  purged = session::IsQueueId(image.client_id) && !image.subscriptions.empty();
  if (!charge) return;
  charge->Add(image.queued_bytes);
  for (const session::QueuedPayload& payload : image.payloads)
    charge->payloads().Add(payload);
}

void TransitQueue::Charge(const session::Enqueued& record, bool shares_payload) {
  if (!charge) return;
  charge->Add(record.cost());
  if (shares_payload) charge->payloads().Add(session::PayloadOf(record.sequence, *record.message));
}

void TransitQueue::Charge(const session::Session& ended) {
  if (!charge) return;
  charge->Add(ended.stored.bytes);
  if (ended.has_payloads()) charge->payloads().AddAll(*ended.payloads());
}

bool TransitQueue::MustShrink() const {
  const bool spared = cut.by == LimitHit::kTenantQueuedBytes ? cut.declared : cut.refuses;
  return charge && charge->bytes() > cut.keep_bytes && !spared;
}

bool TransitQueue::CutsFirstJob(const CommonOptions& options) {
  if (items.empty()) return false;
  cut.declared = groups::FindByGroup(options, items.front().group.text()) != nullptr;
  cut.refuses = groups::IsRefusingQueue(options, items.front().group.text());
  return MustShrink();
}

void TransitQueue::Refill() {
  for (; !unstored.empty() && items.size() < Demand::kMostJobs; unstored.pop_front())
    items.push_back(std::move(unstored.front()));
}

const TransitJob* TransitQueue::FindRequested() {
  if (requested.empty()) return nullptr;
  for (const TransitJob& job : items) {
    if (job.group.text() == requested) return &job;
  }
  requested.clear();
  errand.demands.clear();
  return nullptr;
}

void TransitQueue::TakeDemands(const std::string& group, std::vector<Demand>* demands) {
  requested = group;
  offer_size = 0;
  for (const size_t jobs = Count(group); offer_size < jobs && !demands->empty();
       demands->erase(demands->begin()))
    offer_size += errand.demands.emplace_back(demands->front()).jobs;
}

GroupOffers::Terms TransitQueue::BeginOffer(TimeMs now) {
  state = State::kOffering;
  offered_at = now;
  requested.clear();
  GroupOffers::Terms terms;
  terms.demands = std::exchange(errand.demands, {});
  terms.doubt_since = doubt_since;
  if (errand.move) terms.first = errand.move->first;
  return terms;
}

std::vector<GroupOffers::Fate> TransitQueue::EndOffer(TimeMs now) {
  GroupOffers::Outcome ended = std::exchange(outcome, std::nullopt).value();
  offered_at = 0;
  if (ended.answer_lost) doubt_since = now;
  if (errand.move) {
    if (ended.strayed) errand.move->first.places.clear();
    errand.move->returned |= ended.returned;
  }
  const auto declined =
      static_cast<size_t>(std::ranges::count(ended.fates, GroupOffers::Fate::kLater));
  if (std::ranges::count(ended.fates, GroupOffers::Fate::kTaken) > 0) stalled_since = kNever;
  offer_size = declined == 0 ? std::max(offer_size, 4 * ended.fates.size())
                             : ended.fates.size() - declined + 1;
  return std::move(ended.fates);
}

// While the members' queues are full, an offer has one job, and a large one comes less often.
TimeMs TransitQueue::RestUntil(TimeMs now) {
  constexpr TimeMs kBytesAMs = 16;
  stalled_since = std::min(stalled_since, now);
  const TimeMs most = std::clamp(items.front().cost / kBytesAMs, kMostRestMs, kPatienceMs);
  return now + std::clamp<TimeMs>(now - stalled_since, 2, most);
}

void TransitQueue::DropPage(session::Lsn last) {
  cursor.Seek(items.front().sequence);
  after = last;
  read_all = false;
  items.clear();
}

void TransitQueue::CheckState(bool on_agenda, bool awaits_room) const {
  SKEIN_CHECK((state == State::kScheduled) == on_agenda);
  SKEIN_CHECK((state == State::kAwaitsRoom) == awaits_room);
  SKEIN_CHECK((state == State::kReading) == cursor.reading());
  SKEIN_CHECK((state == State::kOffering || outcome) == (offered_at != 0));
  SKEIN_CHECK(!in_place || (read_all && !charge));
}

}  // namespace skein::shard::jobs

#include "broker/shard/acks/ack_tracker.h"

#include <algorithm>

#include "broker/base/check.h"

namespace skein::shard::publish {

AckTracker::AckTracker(Uses uses, HoldQueue* hold)
    : Uses(uses),
      hold_(*hold),
      publications_(1 + (cluster_.clustered() ? env_.ports.random() & UINT32_MAX : 0)) {}

PublicationId AckTracker::Open(const mqtt::MessagePtr& message, uint64_t dedup_id) {
  const auto [number, publication] = publications_.Add();
  publication->message = message;
  publication->dedup_id = dedup_id;
  if (message) publication->bytes = static_cast<uint32_t>(message->payload().size());
  mail_.unanswered_bytes += publication->bytes;
  return number;
}

AckTracker::Publication& AckTracker::At(PublicationId number) {
  Publication* const publication = Find(number);
  SKEIN_CHECK(publication != nullptr) << static_cast<uint64_t>(number);
  return *publication;
}

void AckTracker::Erase(PublicationId number) {
  mail_.unanswered_bytes -= At(number).bytes;
  publications_.Erase(number);
}

AnswerToken AckTracker::AddPart(PublicationId number, ShardAddress to, const DeliveryScope& scope,
                                const std::vector<std::string>& groups) {
  Publication& publication = At(number);
  ++publication.open;
  scope.partitions.ForEach([this](session::PartitionId id) { cluster_.CountSent(id); });
  if (scope.queue != kNoPartition) cluster_.CountSent(scope.queue);
  // Those that have answered make room.
  const auto answered = std::find_if(publication.parts.begin(), publication.parts.end(),
                                     [](const Part& each) { return !each.at && !each.abandoned; });
  const size_t index = static_cast<size_t>(answered - publication.parts.begin());
  if (answered == publication.parts.end()) publication.parts.emplace_back();
  Part& part = publication.parts[index];
  part.at = to;
  part.sent_at = cluster_.moves();
  part.partitions = scope.partitions;
  part.queue = scope.queue;
  if (!groups.empty() || !part.groups.empty()) part.groups = groups;
  return TokenOf(number, index + 1);
}

void AckTracker::Close(Part* part) {
  if (part->queue != kNoPartition) cluster_.CountAnswered(part->queue, part->sent_at);
  part->partitions.ForEach(
      [&](session::PartitionId id) { cluster_.CountAnswered(id, part->sent_at); });
  part->at = ShardAddress();
}

PublicationId AckTracker::AwaitDeferred(Gate* gate) {
  if (Publication* const deferred = Find(gate->publication)) {
    ++deferred->open;
  } else {
    gate->publication = publications_.Add().first;
  }
  return gate->publication;
}

void AckTracker::AnswerSettled() {
  // NOLINTNEXTLINE(modernize-loop-convert): an answer may settle more records
  for (size_t i = 0; i < journal_.settled.size(); ++i) {
    const auto [number, lsn] = journal_.settled[i];
    lsn == session::kNoLsn ? Answered(number, false) : Answer(Asked(number), lsn, false);
  }
  journal_.settled.clear();
}

void AckTracker::Leave(PublicationId number, Gate* gate) {
  if (gate->publication != kNoPublication) At(gate->publication).asker = Await(number);
  Publication& publication = At(number);
  if (--publication.open > 0) {
    gate->publication = number;
    return;
  }
  gate->refused |= publication.refused;
  Erase(number);
}

void AckTracker::Answered(PublicationId number, bool refused) {
  Publication* const publication = Find(number);
  if (publication == nullptr) return;
  publication->refused |= refused;
  if (--publication->open == 0) Finish(number);
}

void AckTracker::OnMail(ShardAddress from, PublishDone done) {
  for (;; done.token = Later(done.token, 1), --done.more) {
    OnPartDone(from, done);
    if (done.more == 0) return;
  }
}

void AckTracker::OnPartDone(ShardAddress from, const PublishDone& done) {
  const PublicationId number{static_cast<uint64_t>(done.token) / kParts};
  const size_t index = static_cast<uint64_t>(done.token) % kParts;
  Publication* const publication = Find(number);
  if (publication == nullptr) return;
  if (index > publication->parts.size()) return;
  Part* const part = index == 0 ? nullptr : &publication->parts[index - 1];
  if (part != nullptr) {
    if (part->at != from) return;  // it was taken back when the link broke
    Close(part);
  }
  done.unserved.ForEach([this](session::PartitionId id) { cluster_.NoteStopped(id); });
  const bool again = publication->stored && !done.unserved.empty();
  if (!again && !done.unserved.empty()) {
    if (part != nullptr && part->queue != kNoPartition) {
      HoldJob(number, *part);
    } else {
      HoldQueue::Entry& entry = Hold(number);
      done.unserved.ForEach([&](session::PartitionId id) { hold_.Add(&entry, id); });
    }
  }
  Answered(number, done.refused || again);
}

HoldQueue::Entry& AckTracker::Hold(PublicationId number) {
  const auto [found, added] = hold_.entries().try_emplace(number);
  if (added) {
    Publication& publication = At(number);
    ++publication.open;
    found->second.since = env_.now;
    found->second.shared = journal_.SharedBytes(*publication.message);
    found->second.cost = publication.message->cost() - found->second.shared;
    mail_.unanswered_bytes -= std::exchange(publication.bytes, 0);  // HoldQueue has its own bound
  }
  return found->second;
}

std::vector<std::pair<PublicationId, AckTracker::Part>> AckTracker::TakePartsOf(NodeNumber peer) {
  std::vector<std::pair<PublicationId, Part>> taken;
  publications_.ForEach([&](PublicationId number, Publication& publication) {
    publication.orphaned |= publication.client_owner == peer;
    for (Part& part : publication.parts) {
      if (!part.at || part.at.node() != peer) continue;
      Part& copy = taken.emplace_back(number, part).second;
      copy.groups = std::move(part.groups);
      part.abandoned = true;
      Close(&part);
    }
  });
  std::stable_sort(taken.begin(), taken.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  return taken;
}

bool AckTracker::AwaitsGroup(std::string_view group) const {
  bool awaits = false;
  publications_.ForEach([&](PublicationId, const Publication& publication) {
    for (const Part& part : publication.parts)
      awaits |= part.at && std::count(part.groups.begin(), part.groups.end(), group) > 0;
  });
  return awaits;
}

void AckTracker::Answer(const Asker& asker, session::Lsn lsn, bool refused, PartitionSet unserved) {
  if (asker.token == kNoToken) return;
  PublishDone done{asker.token, refused, std::move(unserved), 0};
  if (lsn > journal_.durable()) {
    waiting_.push_back({lsn, asker, std::move(done)});
  } else {
    Tell(asker, std::move(done));
  }
}

void AckTracker::Answer(const Asker& asker, const Gate& gate, PartitionSet unserved) {
  Publication* const deferred = Find(gate.publication);
  if (deferred == nullptr) return Answer(asker, gate.lsn, gate.refused, std::move(unserved));
  SKEIN_CHECK(unserved.empty());
  deferred->asker = asker;
  deferred->refused |= gate.refused;
  if (gate.lsn != session::kNoLsn) Answer(Await(gate.publication), gate.lsn, false);
}

void AckTracker::Tell(const Asker& asker, PublishDone done) {
  if (asker.at == cluster_.self()) {
    mail_.DeliverOwn(this, std::move(done));
  } else if (cluster_.IsUp(asker.at)) {
    std::vector<Mail>& mail = mail_.To(asker.at);
    auto* const last = mail.empty() ? nullptr : std::get_if<PublishDone>(&mail.back());
    if (last != nullptr && last->more < UINT16_MAX && last->refused == done.refused &&
        last->unserved == done.unserved && Later(last->token, last->more + 1) == done.token) {
      ++last->more;
    } else {
      mail.emplace_back(std::move(done));
    }
  }
}

void AckTracker::TellWaiting(session::Lsn durable) {
  while (!waiting_.empty() && waiting_.front().lsn <= durable) {
    Waiting waiting = std::move(waiting_.front());
    waiting_.pop_front();
    Tell(waiting.asker, std::move(waiting.done));
  }
}

void AckTracker::Finish(PublicationId number) {
  Publication& over = At(number);
  if (over.reply.slot != UINT32_MAX || over.packet_id != 0) on_client_answer_(over);
  const std::function<void(bool refused)> done = std::move(over.done);
  const bool refused = over.refused;
  const Asker asker = over.asker;
  Erase(number);
  if (asker.token != kNoToken) Tell(asker, {asker.token, refused});
  if (done) done(refused);
}

void AckTracker::CheckInvariants() const {
  std::vector<PartitionView> counts(cluster_.partitions());
  publications_.ForEach([&](PublicationId number, const Publication& publication) {
    uint32_t unanswered = 0;
    for (const Part& part : publication.parts) {
      if (!part.at) continue;
      ++unanswered;
      const auto count = [&](session::PartitionId id) {
        ++counts[id].unanswered;
        counts[id].settling += part.sent_at < cluster_.partition(id).moved_at ? 1 : 0;
      };
      part.partitions.ForEach(count);
      if (part.queue != kNoPartition) count(part.queue);
    }
    SKEIN_CHECK(publication.open > 0 && publication.open >= unanswered)
        << static_cast<uint64_t>(number);
  });
  for (const auto& [number, entry] : hold_.entries()) {
    SKEIN_CHECK(publications_.Contains(number)) << static_cast<uint64_t>(number);
    entry.partitions.ForEach([&](session::PartitionId id) { ++counts[id].held; });
    for (const HoldQueue::Group& group : entry.groups)
      ++counts[group.partition].held;
  }
  for (session::PartitionId id = 0; id < counts.size(); ++id) {
    SKEIN_CHECK(cluster_.partition(id).unanswered == counts[id].unanswered) << id;
    SKEIN_CHECK(cluster_.partition(id).settling == counts[id].settling) << id;
    SKEIN_CHECK(cluster_.partition(id).held == counts[id].held) << id;
  }
}

}  // namespace skein::shard::publish

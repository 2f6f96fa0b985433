// What each mutation does to the mail between shards, or to the records on a disk.
#include <algorithm>

#include "broker/session/client_entry.h"
#include "tests/sim/world.h"

namespace skein::sim {

using shard::Mail;

namespace {

bool ReorderJobs(Mail* mail) {
  auto* const offer = std::get_if<shard::LaneOffer>(mail);
  if (offer == nullptr || offer->jobs.empty()) return true;
  // The worker takes a lane's jobs only from the one that is marked as its first.
  const bool first = offer->jobs.front().first;
  std::ranges::reverse(offer->jobs);
  offer->jobs.front().first = first;
  return true;
}

bool SkipStreamEntry(Mail* mail) {
  auto* const page = std::get_if<shard::StreamPage>(mail);
  if (page != nullptr && page->entries.size() > 2) page->entries.erase(page->entries.begin() + 1);
  return true;
}

}  // namespace

const char* NameOf(Mutation mutation) {
  switch (mutation) {
    case Mutation::kNone:
      return "none";
    case Mutation::kAnswersBeforeDisk:
      return "answers before the disk";
    case Mutation::kSubackWithoutWait:
      return "SUBACK without wait";
    case Mutation::kLosesForwards:
      return "loses forwards";
    case Mutation::kAnswersForPeers:
      return "answers for peers";
    case Mutation::kDoublesForwards:
      return "doubles forwards";
    case Mutation::kReordersForwards:
      return "reorders forwards";
    case Mutation::kLosesDurableRoutes:
      return "loses durable routes";
    case Mutation::kForgetsUnserved:
      return "forgets what was not served";
    case Mutation::kAnswersForCopies:
      return "answers for copies";
    case Mutation::kCopiesWithoutState:
      return "copies without state";
    case Mutation::kLosesRetained:
      return "loses retained messages";
    case Mutation::kForgetsRemovals:
      return "forgets removals";
    case Mutation::kGhostRoutes:
      return "ghost routes";
    case Mutation::kForgetsClaims:
      return "forgets claims";
    case Mutation::kReleasesEarly:
      return "releases early";
    case Mutation::kWillByBoth:
      return "will by both";
    case Mutation::kTwoOwners:
      return "two owners";
    case Mutation::kSkipsMissedFrames:
      return "skips missed frames";
    case Mutation::kWillDoneEarly:
      return "will done early";
    case Mutation::kTakenIsDelivered:
      return "taken is delivered";
    case Mutation::kRetainedOnOneDisk:
      return "retained on one disk";
    case Mutation::kReceiptsInMemory:
      return "receipts in memory";
    case Mutation::kRepeatsCommands:
      return "repeats commands";
    case Mutation::kForgetsTenant:
      return "forgets the tenant";
    case Mutation::kIgnoresMarkers:
      return "ignores markers";
    case Mutation::kAnyShardFirst:
      return "any shard first";
    case Mutation::kLosesCorrections:
      return "loses corrections";
    case Mutation::kGrantsBeforeWill:
      return "grants before the will";
    case Mutation::kReordersJobs:
      return "reorders jobs";
    case Mutation::kSkipsStreamEntry:
      return "skips a stream's entry";
  }
  return "?";
}

// As if it were on the disk there.
shard::CopyAnswer World::AnswerFor(ShardId to, const shard::CopiedFrame& copied) const {
  const auto node = static_cast<shard::NodeNumber>(to / (node_->shards() / nodes()));
  return {copied.partition,
          shard::CopyAnswer::Kind::kHas,
          node_->DiskOf(node),
          {copied.frame.epoch, copied.frame.life, copied.frame.sequence}};
}

void World::MutateRecords() {
  const Mutation mutation = options_.mutation;
  if (mutation == Mutation::kAnswersBeforeDisk) node_->LieAboutDisk();
  if (mutation != Mutation::kWillDoneEarly && mutation != Mutation::kTakenIsDelivered &&
      mutation != Mutation::kReceiptsInMemory)
    return;
  const auto on_record = [mutation](session::RecordBody* body) {
    if (auto* const taken = std::get_if<session::InboundTaken>(body);
        taken != nullptr && mutation == Mutation::kTakenIsDelivered)
      taken->once = 0;
    // The record that keeps a will while it is under way, see Wills::Keep().
    const auto* const kept = std::get_if<session::PutEntry>(body);
    if (mutation == Mutation::kReceiptsInMemory)
      return kept == nullptr || !kept->message || !shard::receipts::IsReceipt(*kept->message);
    if (kept == nullptr || mutation != Mutation::kWillDoneEarly || !kept->message) return true;
    return session::DecodeClientEntry(0, {{kept->kind}, std::string(kept->value)})->claim != 0;
  };
  for (ShardId shard = 0; shard < node_->shards(); ++shard)
    node_->store(shard).on_record = on_record;
}

bool World::MutateAnswers(ShardId from, ShardId to, Mail* mail) {
  if (options_.mutation == Mutation::kRetainedOnOneDisk) {
    auto* const forward = std::get_if<shard::ForwardedPublish>(mail);
    if (forward != nullptr && forward->retained_at != 0 && forward->token != shard::kNoToken)
      node_->Bring(to, from,
                   shard::PublishDone{std::exchange(forward->token, shard::kNoToken), false, {}});
    const auto* const sync = std::get_if<shard::RetainedSync>(mail);
    if (sync != nullptr) node_->Bring(to, from, shard::RetainedSynced{sync->round, true});
    return sync == nullptr;
  }
  auto* const copied = std::get_if<shard::CopiedFrame>(mail);
  if (copied == nullptr || copied->frame.bare) return true;
  const bool missed = copied->frame.sequence <= copied->frame.complete;
  if (options_.mutation == Mutation::kSkipsMissedFrames && !missed) return true;
  node_->Bring(to, from, AnswerFor(to, *copied));
  return false;
}

bool World::MutateClaims(ShardId from, ShardId to, Mail* mail) {
  if (const auto* const claim = std::get_if<shard::ClientClaim>(mail)) {
    if (options_.mutation != Mutation::kReleasesEarly)
      return options_.mutation != Mutation::kForgetsClaims;
    node_->Bring(from, to, *claim);
    *mail = shard::ClientRelease{claim->partition, claim->id, claim->client_id};
  } else if (const auto* const release = std::get_if<shard::ClientRelease>(mail)) {
    if (options_.mutation == Mutation::kWillByBoth && release->will && node_->Lives(from / 2))
      node_->core(from).desk().Publish(release->will);
  }
  return true;
}

bool World::MutateRetained(Mail* mail) {
  auto* const forward = std::get_if<shard::ForwardedPublish>(mail);
  auto* const change = std::get_if<shard::RetainedChange>(mail);
  if (options_.mutation == Mutation::kLosesCorrections) {
    if (change != nullptr) change->repair = false;
    return !std::holds_alternative<shard::RetainedOwed>(*mail);
  }
  if (options_.mutation == Mutation::kForgetsRemovals) {
    if (forward != nullptr && forward->message->payload().empty()) forward->retained_at = 0;
    return change == nullptr || !change->message->payload().empty();
  }
  if (forward != nullptr && !forward->message->payload().empty() && !OneIn(3))
    forward->retained_at = 0;
  return change == nullptr || change->message->payload().empty() || !OneIn(3);
}

// The owner is told at once that the subscribers have a will, which then takes 3 s.
bool World::DelayWill(ShardId from, ShardId to, Mail* mail) {
  while (!delayed_wills_.empty() && delayed_wills_.front().until <= node_->now()) {
    DelayedMail& due = delayed_wills_.front();
    node_->Bring(due.from, due.to, std::move(due.mail));
    delayed_wills_.pop_front();
  }
  auto* const forward = std::get_if<shard::ForwardedPublish>(mail);
  if (forward == nullptr || !forward->message->topic().starts_with("w/")) return true;
  const shard::AnswerToken token = std::exchange(forward->token, shard::kNoToken);
  if (token != shard::kNoToken) node_->Bring(to, from, shard::PublishDone{token, false, {}});
  delayed_wills_.push_back({node_->now() + 3'000, from, to, std::move(*mail)});
  return false;
}

// False: the mail is lost.
bool World::Mutate(ShardId from, ShardId to, Mail* mail) {
  if (options_.mutation == Mutation::kForgetsTenant) Tenancy::ForgetTenant(mail);
  auto* const forward = std::get_if<shard::ForwardedPublish>(mail);
  switch (options_.mutation) {
    case Mutation::kLosesForwards:
      return forward == nullptr || !OneIn(8);
    case Mutation::kAnswersForPeers:
      if (forward == nullptr || forward->token == shard::kNoToken || !OneIn(4)) return true;
      node_->Bring(to, from, shard::PublishDone{forward->token, false, {}});
      return false;
    case Mutation::kRepeatsCommands:
      if (forward != nullptr && forward->message->topic().starts_with("cmd/")) forward->dedup = {};
      return true;
    case Mutation::kDoublesForwards: {
      if (forward == nullptr || !forward->groups.empty() || !OneIn(4)) return true;
      shard::ForwardedPublish copy;
      copy.message = forward->message;
      copy.scope = forward->scope;
      node_->Bring(from, to, std::move(copy));
      return true;
    }
    case Mutation::kReordersForwards:
      if (forward == nullptr || !forward->groups.empty()) return true;
      if (kept_back_ == nullptr) {
        kept_back_from_ = {from, to};
        kept_back_ = std::make_unique<Mail>(std::move(*mail));
        return false;
      }
      if (kept_back_from_ != std::pair{from, to}) return true;
      node_->Bring(from, to, std::move(*mail));
      *mail = std::move(*kept_back_);
      kept_back_.reset();
      return true;
    case Mutation::kLosesDurableRoutes:
      if (auto* route = std::get_if<shard::RouteChange>(mail);
          route != nullptr && route->partition != shard::kNoPartition)
        route->filter = "lost";
      return true;
    case Mutation::kForgetsUnserved:
      if (auto* done = std::get_if<shard::PublishDone>(mail)) done->unserved.Clear();
      return true;
    case Mutation::kAnswersForCopies:
    case Mutation::kSkipsMissedFrames:
    case Mutation::kRetainedOnOneDisk:
      return MutateAnswers(from, to, mail);
    case Mutation::kCopiesWithoutState:
      if (auto* copied = std::get_if<shard::CopiedState>(mail)) copied->part.bytes.clear();
      return true;
    case Mutation::kLosesRetained:
    case Mutation::kForgetsRemovals:
    case Mutation::kLosesCorrections:
      return MutateRetained(mail);
    case Mutation::kGrantsBeforeWill:
      return DelayWill(from, to, mail);
    case Mutation::kReordersJobs:
      return ReorderJobs(mail);
    case Mutation::kSkipsStreamEntry:
      return SkipStreamEntry(mail);
    case Mutation::kGhostRoutes:
      if (auto* route = std::get_if<shard::RouteChange>(mail);
          route != nullptr && route->weight == 0)
        route->weight = 1;
      return true;
    case Mutation::kTwoOwners:
      return to >= 2 || !std::holds_alternative<shard::RowChange>(*mail);
    default:
      return MutateClaims(from, to, mail);
  }
}

}  // namespace skein::sim

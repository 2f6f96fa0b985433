#include "broker/shard/retained/anti_entropy.h"

#include <bit>
#include <memory>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/base/time_text.h"

namespace skein::shard::retained {

void AntiEntropy::OnPeerUp(NodeNumber peer) {
  if (env_.options.id != 0) return;
  OnPeerDown(peer);
  sides_[peer].uptime_ms = env_.now - started_at_;
  lacks_old_removals_ |= env_.ports.retained->Digest(env_.now).empty();
  SendDigest(peer);
}

void AntiEntropy::OnPeerDown(NodeNumber peer) {
  if (sides_.erase(peer) == 0) return;
  for (auto& [other, side] : sides_) {
    for (Difference& difference : side.differences)
      difference = {.suspect = true};
  }
  if (comparison_ && comparison_->task().peer == peer) comparison_.reset();
  std::erase_if(tasks_, [peer](const Comparison::Task& task) { return task.peer == peer; });
  ReportProgress();
}

// A peer that failed while it skipped this node has left its last messages with the other peers.
void AntiEntropy::OnRecovered() {
  if (env_.options.id != 0) return;
  for (const auto& [peer, side] : sides_) {
    if (env_.ports.progress->missed_changes) tasks_.push_back({peer, RetainedBuckets().set()});
  }
  give_up_at_ = env_.now + kLongestStallMs;
  busy_ = true;
  ReportProgress();
}

bool AntiEntropy::IsCatchingUpFrom(NodeNumber peer) const {
  const auto is_first = [peer](const auto& task) { return task.peer == peer && !task.repair; };
  return sides_.at(peer).awaited || absl::c_any_of(tasks_, is_first);
}

void AntiEntropy::ReportLearning() {
  const bool learns = absl::c_any_of(sides_, [this](const auto& side) {
    return side.second.teaches && IsCatchingUpFrom(side.first);
  });
  std::atomic<TimeMs>& until = env_.ports.progress->learns_until;
  until = learns ? env_.now + kLongestStallMs : std::min(until.load(), env_.now + kMailMs);
}

void AntiEntropy::ReportProgress() {
  ReportLearning();
  if (give_up_at_ == kNever) return;
  const bool lacks =
      absl::c_any_of(sides_, [this](const auto& side) { return IsCatchingUpFrom(side.first); });
  if (lacks && env_.now < give_up_at_) return;
  if (lacks) env_.Log(LogLevel::kWarn, "retained.catch_up_stalled", {});
  give_up_at_ = kNever;
  env_.ports.progress->lacks_retained = false;
}

void AntiEntropy::NoteStep() {
  ReportLearning();
  if (give_up_at_ != kNever) give_up_at_ = env_.now + kLongestStallMs;
}

bool AntiEntropy::IsBusyWith(NodeNumber peer) const {
  return sides_.at(peer).sender.has_value() ||
         absl::c_any_of(tasks_, [peer](const Comparison::Task& task) { return task.peer == peer; });
}

// --- digests ---

TimeMs AntiEntropy::NextDigest() const {
  const bool sends =
      cluster_.clustered() && env_.options.id == 0 && env_.options.digest_interval_ms > 0;
  return sends ? env_.now + env_.options.digest_interval_ms : kNever;
}

void AntiEntropy::SendDigest(NodeNumber peer) {
  auto digest = std::make_unique<RetainedDigest>(env_.ports.retained->Digest(env_.now));
  mail_.To(cluster_.PartnerAt(peer))
      .emplace_back(RetainedDigestMail{std::move(digest), sides_.at(peer).uptime_ms});
}

void AntiEntropy::SendDigests() {
  digest_at_ = NextDigest();
  for (const auto& [peer, side] : sides_) {
    if (side.role == Role::kAnswers && !IsBusyWith(peer)) SendDigest(peer);
  }
  if (env_.now >= warn_at_) WarnOfForgotten();
}

void AntiEntropy::WarnOfForgotten() {
  const TimeMs until = env_.ports.retained->stats().removals_forgotten_until;
  if (std::exchange(forgotten_until_, until) == until) return;
  warn_at_ = env_.now + kWarnMs;
  env_.Log(LogLevel::kWarn, "retained.deletions_forgotten", {{"until", TimeText(until)}});
}

// The second digest on a link says that its sender has sent all that this node had missed.
void AntiEntropy::OnMail(ShardAddress from, const RetainedDigestMail& mail) {
  if (!sides_.contains(from.node())) return;
  Side& side = sides_.at(from.node());
  if (side.role == Role::kUnknown) {
    OnFirstDigest(from, mail, &side);
  } else if (!std::exchange(side.awaited, false) && !IsBusyWith(from.node())) {
    RepairIfDue(from, *mail.digest, &side);
  }
  busy_ = true;
  ReportProgress();
}

void AntiEntropy::OnFirstDigest(ShardAddress from, const RetainedDigestMail& mail, Side* side) {
  const RetainedBuckets differ = DigestBeside(*mail.digest, env_).DifferenceTo(*mail.digest);
  side->peer_empty = mail.digest->empty();
  side->awaited = differ.any();
  side->teaches = differ.any() && !side->peer_empty;
  const bool younger =
      std::pair(side->uptime_ms, from.node()) < std::pair(mail.uptime_ms, env_.options.node);
  side->role = younger ? Role::kAsks : Role::kAnswers;
  if (!younger) return;
  side->awaited = false;
  tasks_.push_back({from.node(), differ});
}

// A lost message leaves the same XOR each time, whatever else both nodes apply. Messages under way
// leave another each time. They can also hide a loss, so a suspect bucket is repaired anyway.
bool AntiEntropy::Difference::Note(uint64_t now) {
  if (now == 0) {
    *this = {};
    return false;
  }
  if (std::exchange(last, now) != now && times > 0 && !suspect) return false;
  ++times;
  const bool due =
      times >= kPatience && (std::has_single_bit(times) || times % kLongestPatience == 0);
  suspect &= !due;
  return due;
}

void AntiEntropy::RepairIfDue(ShardAddress from, const RetainedDigest& theirs, Side* side) {
  const RetainedDigest ours = DigestBeside(theirs, env_);
  if (side->role == Role::kAnswers || ours.as_of != theirs.as_of) return;
  RetainedBuckets due;
  for (size_t bucket = 0; bucket < due.size(); ++bucket)
    due[bucket] = side->differences[bucket].Note(ours.buckets[bucket] ^ theirs.buckets[bucket]);
  if (due.any()) tasks_.push_back({from.node(), due, /*repair=*/true});
}

// --- comparisons ---

void AntiEntropy::OnMail(ShardAddress from, const RetainedQuestion& question) {
  if (!sides_.contains(from.node())) return;
  std::optional<RangeSender>& sender = sides_.at(from.node()).sender;
  if (!question.repair) NoteStep();
  busy_ = true;
  switch (question.kind) {
    case RetainedQuestion::Kind::kDigest:
      mail_.To(from).emplace_back(
          RetainedAnswer{std::make_unique<RetainedDigest>(env_.ports.retained->Digest(env_.now))});
      return;
    case RetainedQuestion::Kind::kPage:
      sender.emplace(static_cast<Uses&>(*this), from, question);
      return;
    case RetainedQuestion::Kind::kNextSlice:
      if (sender) sender->BeginSlice();
      return;
  }
}

void AntiEntropy::OnMail(ShardAddress from, const RetainedAnswer& answer) {
  if (!comparison_ || comparison_->task().peer != from.node()) return;
  NoteStep();
  comparison_->OnAnswer(answer);
}

bool AntiEntropy::Run() {
  if (env_.now >= digest_at_) SendDigests();
  if (env_.now >= give_up_at_) ReportProgress();
  bool more = !tasks_.empty() && RunComparison();
  busy_ = !tasks_.empty();
  for (auto& [peer, side] : sides_) {
    more |= side.sender && RunSender(&side);
    busy_ |= side.sender.has_value();
  }
  return more;
}

bool AntiEntropy::RunComparison() {
  Comparison::Task& task = tasks_.front();
  const bool peer_empty = sides_.at(task.peer).peer_empty;
  if (!comparison_) {
    task.all_removals = !task.repair && (lacks_old_removals_ || peer_empty);
    comparison_.emplace(static_cast<Uses&>(*this), task);
  }
  if (!comparison_->done()) return comparison_->Run();
  if (task.all_removals && !peer_empty) lacks_old_removals_ = false;
  if (!task.repair) SendDigest(task.peer);
  comparison_.reset();
  tasks_.pop_front();
  ReportProgress();
  return !tasks_.empty();
}

bool AntiEntropy::RunSender(Side* side) {
  const RetainedReader::Result result = side->sender->Run();
  if (result == RetainedReader::Result::kDone) side->sender.reset();
  return result == RetainedReader::Result::kMore;
}

}  // namespace skein::shard::retained

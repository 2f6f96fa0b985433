#include "broker/shard/retained/comparison.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_set.h"

namespace skein::shard::retained {

RetainedDigest DigestBeside(const RetainedDigest& theirs, const Env& env) {
  constexpr TimeMs kClockSkewMs = 300'000;  // a clock that is further ahead is not followed
  const bool ahead = theirs.as_of > env.now + kClockSkewMs;
  return env.ports.retained->Digest(ahead ? env.now : std::max(env.now, theirs.as_of));
}

Comparison::Comparison(Uses uses, const Task& task) : Uses(uses), task_(task) {
  Ask({RetainedQuestion::Kind::kDigest});
}

void Comparison::Ask(RetainedQuestion question) {
  question.repair = task_.repair;
  mail_.To(cluster_.PartnerAt(task_.peer)).emplace_back(std::move(question));
}

void Comparison::OnAnswer(const RetainedAnswer& answer) {
  if (state_ == State::kAwaitsDigest && answer.digest != nullptr) return OnDigest(*answer.digest);
  if (state_ != State::kAwaitsPage) return;
  answer.paused ? Ask({RetainedQuestion::Kind::kNextSlice}) : OnPageAnswered(answer.wanted);
}

void Comparison::OnDigest(const RetainedDigest& theirs) {
  const RetainedBuckets before = task_.buckets;
  task_.buckets &= DigestBeside(theirs, env_).DifferenceTo(theirs);
  if (task_.buckets == before) --spare_digests_;
  if (task_.buckets.any() && spare_digests_ > 0) return Ask({RetainedQuestion::Kind::kDigest});
  if (task_.repair && task_.buckets.any()) {
    env_.Log(LogLevel::kInfo, "retained.repair",
             {{"node", task_.peer}, {"buckets", task_.buckets.count()}});
  }
  BeginPass(/*removals=*/true);
}

void Comparison::BeginPass(bool removals) {
  range_ = {removals, task_.buckets};
  if (removals && task_.all_removals) range_.buckets.set();
  state_ = range_.buckets.any() ? State::kReadsPage : State::kDone;
  if (!done()) reader_.emplace(&env_, range_);
}

bool Comparison::Run() {
  if (state_ != State::kReadsPage) return false;
  const RetainedReader::Result result = reader_->Read(&page_);
  size_t bytes = 0;
  for (const mqtt::MessagePtr& message : page_)
    bytes += message->cost();
  const bool last = result == RetainedReader::Result::kDone;
  if (!last && page_.size() < env_.options.table_slice && bytes < kRetainedSliceBytes)
    return result == RetainedReader::Result::kMore;
  SendPage(last);
  return false;
}

void Comparison::SendPage(bool last) {
  range_.until = last ? "" : page_.back()->topic();
  RetainedQuestion question{RetainedQuestion::Kind::kPage, range_};
  for (const mqtt::MessagePtr& message : page_)
    question.fingerprints.push_back(FingerprintOf(*message));
  Ask(std::move(question));
  state_ = State::kAwaitsPage;
}

void Comparison::OnPageAnswered(const std::vector<uint64_t>& wanted) {
  const absl::flat_hash_set<uint64_t> lacking(wanted.begin(), wanted.end());
  for (mqtt::MessagePtr& message : std::exchange(page_, {})) {
    if (lacking.empty() || !lacking.contains(FingerprintOf(*message))) continue;
    // Mostly the peer lacks a message because it has a newer one, which it has just sent.
    if (env_.ports.retained->WrittenAt(message->topic()) > message->received_at()) continue;
    mail_.To(cluster_.PartnerAt(task_.peer))
        .emplace_back(RetainedChange{std::move(message), task_.repair});
  }
  if (range_.until.empty() && range_.removals) return BeginPass(/*removals=*/false);
  state_ = range_.until.empty() ? State::kDone : State::kReadsPage;
  range_.after = range_.until;
}

}  // namespace skein::shard::retained

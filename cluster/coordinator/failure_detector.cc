#include "cluster/coordinator/failure_detector.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::cluster {
namespace {

// After a stall of its own a node listens for so long before it judges.
constexpr TimeMs kResumeMs = 1'000;
// A link that was ended for silence has so long to come back.
constexpr TimeMs kRelinkMs = 1'000;
// Shards repeat a lag while it lasts.
constexpr TimeMs kLagFreshMs = 500;
// The turns in which unlinked members step aside. The first success ends it for the others, so a
// later turn only comes if the node of the earlier one cannot write.
constexpr TimeMs kWorstPlacedMs = 0;
constexpr TimeMs kHigherNumberMs = 700;
constexpr TimeMs kLowerNumberMs = 2'000;
constexpr TimeMs kLastCopyMs = 3'500;

bool AnyHears(const std::vector<const PeerLink*>& links, shard::NodeNumber node) {
  return absl::c_any_of(
      links, [node](const PeerLink* link) { return absl::c_linear_search(link->hears, node); });
}

}  // namespace

void FailureDetector::Observe(std::vector<PeerLink> links, TimeMs now) {
  if (now - now_ > evict_ms_ / 2 && now_ != 0) resumed_at_ = now;
  links_ = std::move(links);
  now_ = now;
}

void FailureDetector::OnStoreSilent() {
  for (auto& [node, watch] : watches_)
    watch.suspected_at = kNever;
}

const PeerLink& FailureDetector::LinkTo(shard::NodeNumber node) const {
  static const PeerLink kNone;
  const auto found =
      absl::c_find_if(links_, [node](const PeerLink& link) { return link.node == node; });
  return found == links_.end() ? kNone : *found;
}

bool FailureDetector::Hears(const PeerLink& link) const {
  return link.up && link.confirmed_at >= link.up_since && now_ - link.heard_at < PeerLink::kHeardMs;
}

FailureDetector::Links FailureDetector::MemberLinks(const ClusterState& state) const {
  Links peers;
  for (const auto& [name, node] : state.nodes) {
    if (node.number != self_ && node.counted()) peers.push_back(&LinkTo(node.number));
  }
  return peers;
}

FailureDetector::Links FailureDetector::HeardMembers(const ClusterState& state) const {
  Links heard = MemberLinks(state);
  std::erase_if(heard, [this](const PeerLink* link) { return !Hears(*link); });
  return heard;
}

const NodeEntry* FailureDetector::FindUnlinked(const ClusterState& state, TimeMs for_ms) const {
  for (const auto& [name, node] : state.nodes) {
    const PeerLink& link = LinkTo(node.number);
    if (node.number != self_ && node.counted() && (!Hears(link) || now_ - link.up_since < for_ms))
      return &node;
  }
  return nullptr;
}

bool FailureDetector::HearsMajority(const ClusterState& state) const {
  return 2 * (HeardMembers(state).size() + 1) > MemberLinks(state).size() + 1;
}

bool FailureDetector::IsCutOff(const ClusterState& state) const {
  const Links peers = MemberLinks(state);
  return !peers.empty() && absl::c_none_of(peers, [](const PeerLink* link) { return link->up; });
}

std::vector<shard::NodeNumber> FailureDetector::Ended(const ClusterState& state) const {
  std::vector<shard::NodeNumber> ended;
  for (const PeerLink* const link : MemberLinks(state)) {
    if (link->ended() && HearsMajority(state)) ended.push_back(link->node);
  }
  return ended;
}

TimeMs FailureDetector::ConfirmedByAll(const ClusterState& state) const {
  const bool majority = HearsMajority(state);
  TimeMs confirmed = now_;
  for (const PeerLink* const link : MemberLinks(state)) {
    if (!link->ended() || !majority) confirmed = std::min(confirmed, link->confirmed_at);
  }
  return confirmed;
}

const FailureDetector::Watch& FailureDetector::Update(const NodeEntry& node) {
  Watch& watch = watches_[node.number];
  if (watch.life != node.life) watch = {.life = node.life, .alive_at = now_};
  if (watch.suspected != 0 && node.suspected != watch.suspected) {
    watch.alive_at = watch.answered_at = now_;
    watch.suspected_at = kNever;
  }
  watch.suspected = node.suspected;
  if (node.suspected != 0) watch.suspected_at = std::min(watch.suspected_at, now_);
  const PeerLink& link = LinkTo(node.number);
  if (!Hears(link)) {
    watch.unlinked_since = std::min(watch.unlinked_since, std::max(link.heard_at, watch.alive_at));
  } else if (link.heard_at - link.up_since >= kStableMs) {
    watch.unlinked_since = kNever;
  }
  return watch;
}

TimeMs FailureDetector::SilenceOf(const PeerLink& link, const Watch& watch) const {
  return now_ - std::max(link.heard_at, watch.alive_at);
}

std::string FailureDetector::WhyEvict(const NodeEntry& node, const Watch& watch,
                                      size_t witnesses) const {
  const PeerLink& link = LinkTo(node.number);
  // The port of a node that has stopped stays open behind a proxy, and silent in a deleted pod. But
  // this node's own proxy may have closed the link, so other peers have to agree.
  const bool agreed = witnesses > 0 || absl::c_all_of(links_, [&](const PeerLink& each) {
                        return each.node == self_ || each.node == node.number;
                      });
  if (node.status == NodeStatus::kStopping && (link.refused || (link.hung_up && agreed)))
    return "it was stopped";
  if (now_ - resumed_at_ < kResumeMs) return {};
  const std::string seen = link.refused
                               ? "its port is closed"
                               : absl::StrCat("it was silent for ", SilenceOf(link, watch), " ms");
  if (witnesses > 0 && (link.refused || SilenceOf(link, watch) >= evict_ms_))
    return absl::StrCat(seen, ", and a majority of ", witnesses, " members does not hear it");
  if (now_ - watch.suspected_at < evict_ms_) return {};
  return absl::StrCat(seen, ", and it did not answer through the coordinator within ",
                      now_ - watch.suspected_at, " ms");
}

void FailureDetector::Judge(TimeMs wall, ClusterState* state) {
  const bool member = state->Find(self_)->counted();
  const Links heard = HeardMembers(*state);
  const bool majority = member && HearsMajority(*state);
  for (auto& [name, node] : state->nodes) {
    if (node.number == self_ || !node.counted()) {
      node.suspected = 0;
      watches_.erase(node.number);
      continue;
    }
    const Watch& watch = Update(node);
    const PeerLink& link = LinkTo(node.number);
    if (Hears(link) && member) node.suspected = 0;  // answers for a peer that is slow to
    if (Hears(link) || AnyHears(heard, node.number)) continue;
    if (std::string why = WhyEvict(node, watch, majority ? heard.size() + 1 : 0); !why.empty()) {
      node.SetAway(wall, std::move(why));
    } else if (node.suspected == 0 && !majority &&
               (SilenceOf(link, watch) >= PeerLink::kHeardMs ||
                (link.refused && watch.answered_at < link.heard_at))) {
      node.suspected = state->version + 1;
    }
  }
}

TimeMs FailureDetector::YieldDelay(const ClusterState& state,
                                   const std::vector<const NodeEntry*>& unlinked) const {
  const auto joins = [](const NodeEntry* node) { return node->status == NodeStatus::kJoining; };
  const auto is_lower = [this](const NodeEntry* node) { return node->number < self_; };
  if (HoldsLastCopy(self_, state)) return kLastCopyMs;
  if (joins(state.Find(self_)) != absl::c_all_of(unlinked, joins))
    return joins(state.Find(self_)) ? kWorstPlacedMs : kLowerNumberMs;
  const Links heard = HeardMembers(state);
  const size_t side = heard.size() + 1;
  if (unlinked.size() > 1 && side != unlinked.size()) {
    // A larger side whose peers do not hear the others either leaves them to their own turn.
    const bool split = absl::c_none_of(
        unlinked, [&heard](const NodeEntry* node) { return AnyHears(heard, node->number); });
    return split && side > unlinked.size() ? kLowerNumberMs : kWorstPlacedMs;
  }
  if (unlinked.size() == 1) {
    // The end whose other links lose packets is the likely cause.
    const LinkLosses losses = Losses(state);
    const bool ours = losses.Without(unlinked.front()->number) >= LossMeter::kDoubt;
    const bool theirs = losses.Without(self_) >= LossMeter::kDoubt;
    if (ours != theirs) return ours ? kWorstPlacedMs : kLowerNumberMs;
    return is_lower(unlinked.front()) ? kHigherNumberMs : kLowerNumberMs;
  }
  // Two halves: the one with the lowest number stays.
  shard::NodeNumber lowest = self_;
  for (const PeerLink* const link : heard)
    lowest = std::min(lowest, link->node);
  const bool stays =
      absl::c_all_of(unlinked, [lowest](const NodeEntry* node) { return node->number > lowest; });
  return stays ? kLowerNumberMs : kWorstPlacedMs;
}

std::string FailureDetector::WhyYield(const ClusterState& state) const {
  const Links heard = HeardMembers(state);
  std::vector<const NodeEntry*> unlinked;
  std::vector<std::string> names;
  TimeMs since = kNever;
  for (const auto& [name, node] : state.nodes) {
    const auto watch = watches_.find(node.number);
    if (!node.counted() || watch == watches_.end() || Hears(LinkTo(node.number))) continue;
    const TimeMs down = watch->second.unlinked_since;
    if (watch->second.answered_at < down && !AnyHears(heard, node.number)) continue;  // may be dead
    unlinked.push_back(&node);
    names.push_back(name);
    since = std::min(since, down);
  }
  if (unlinked.empty() || now_ - resumed_at_ < kResumeMs ||
      now_ - since < evict_ms_ + kRelinkMs + YieldDelay(state, unlinked))
    return {};
  return absl::StrCat("it had no link for ", now_ - since, " ms to ", absl::StrJoin(names, ", "),
                      names.size() == 1 ? ", which is alive" : ", which are alive");
}

LinkLosses FailureDetector::Losses(const ClusterState& state) const {
  const Links heard = HeardMembers(state);
  std::vector<LinkLosses::Ends> silent;
  for (const auto& [name, node] : state.nodes) {
    if (!node.counted() || node.number == self_) continue;
    if (state.Find(self_)->counted() && !Hears(LinkTo(node.number)))
      silent.emplace_back(std::minmax(self_, node.number));
    for (const PeerLink* const peer : heard) {
      if (peer->node != node.number && !absl::c_linear_search(peer->hears, node.number))
        silent.emplace_back(std::minmax(peer->node, node.number));
    }
  }
  return {self_, links_, state, silent};
}

std::string FailureDetector::WhyLags(shard::NodeNumber node) const {
  const auto lag = lags_.find(node);
  const PeerLink& link = LinkTo(node);
  if (lag == lags_.end() || now_ - lag->second.at > kLagFreshMs || !Hears(link)) return {};
  // Lag adds up across the links to one process, but each new link has its chance.
  const auto watch = watches_.find(node);
  if (watch == watches_.end() || now_ - link.up_since < kStableMs) return {};
  const TimeMs ms = std::min({lag->second.ms, now_ - resumed_at_, now_ - watch->second.alive_at});
  if (ms < 2 * evict_ms_) return {};
  return absl::StrCat("it is linked, but has not stored a copy's frame for ", ms, " ms");
}

}  // namespace skein::cluster

// Decides when this node compares its retained messages with a peer's.
//
// Purpose: two nodes exchange digests when their link comes up, and regularly from then on. The
// younger process then runs a Comparison, with one peer at a time. So a node that starts gets what
// it has missed from its first peer, and finds the others equal. Thread: confined to the shard;
// only a node's first shard acts. Limits: a bucket is repaired when it has differed in the same way
// kPatience times, and then ever less often, because some differences stay, as between nodes with
// other limits.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/comparison.h"
#include "broker/shard/retained/range_sender.h"

namespace skein::shard::retained {

class AntiEntropy final : public Module, private Uses<Env, ClusterMap, Postbox> {
 public:
  static constexpr uint32_t kPatience = 2;
  static constexpr uint32_t kLongestPatience = 64;
  // A node that starts waits no longer for the next step of its catch-up.
  static constexpr TimeMs kLongestStallMs = 120'000;
  // The other shards hear by mail what a comparison has changed.
  static constexpr TimeMs kMailMs = 250;
  static constexpr TimeMs kWarnMs = 3'600'000;

  explicit AntiEntropy(Uses uses) : Uses(uses), started_at_(env_.now), digest_at_(NextDigest()) {}

  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override;
  void OnRecovered() override;
  bool OnTurn() override { return (busy_ || env_.now >= NextWake()) && Run(); }
  TimeMs NextWake() const override { return std::min(digest_at_, give_up_at_); }
  // The next owner would not know which outdated values the sessions have got here.
  bool DelaysHandover(session::PartitionId /*partition*/) override {
    return env_.now < env_.ports.progress->learns_until;
  }

  void OnMail(ShardAddress from, const RetainedDigestMail& mail);
  void OnMail(ShardAddress from, const RetainedQuestion& question);
  void OnMail(ShardAddress from, const RetainedAnswer& answer);

 private:
  enum class Role : uint8_t {
    kUnknown,  // the peer's first digest has not arrived
    kAsks,
    kAnswers,
  };
  // How one bucket has differed from a peer's since they were last equal.
  struct Difference {
    uint64_t last = 0;  // the XOR of both digests
    uint32_t times = 0;
    bool suspect = false;  // a link has ended, so a message may have reached only some nodes

    // Returns true if a repair is due.
    bool Note(uint64_t now);
  };
  // This node's side of a link that is up.
  struct Side {
    Role role = Role::kUnknown;
    TimeMs uptime_ms = 0;  // as the peer was told
    bool awaited = true;   // the peer is still to say that it has sent what this node has missed
    bool peer_empty = false;
    bool teaches = false;  // the peer may have newer values, and will say when it has sent all
    std::array<Difference, routing::kRetainedBuckets> differences{};
    std::optional<RangeSender> sender;  // a peer has only one question open
  };

  TimeMs NextDigest() const;
  bool Run();
  bool RunComparison();
  bool RunSender(Side* side);
  void SendDigest(NodeNumber peer);
  void SendDigests();
  void OnFirstDigest(ShardAddress from, const RetainedDigestMail& mail, Side* side);
  void RepairIfDue(ShardAddress from, const RetainedDigest& theirs, Side* side);
  bool IsBusyWith(NodeNumber peer) const;
  bool IsCatchingUpFrom(NodeNumber peer) const;
  void ReportLearning();
  void ReportProgress();
  void NoteStep();
  void WarnOfForgotten();

  const TimeMs started_at_;
  TimeMs digest_at_;
  TimeMs give_up_at_ = kNever;  // set from the enlistment until the node has caught up
  std::map<NodeNumber, Side> sides_;
  std::deque<Comparison::Task> tasks_;
  std::optional<Comparison> comparison_;  // of the first task
  bool busy_ = false;                     // there may be a task or a sender
  bool lacks_old_removals_ = false;       // the store was empty when a link came up
  TimeMs forgotten_until_ = 0;            // as the last warning has it
  TimeMs warn_at_ = 0;                    // not before
};

}  // namespace skein::shard::retained

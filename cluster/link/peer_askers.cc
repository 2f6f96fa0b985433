#include "cluster/link/peer_askers.h"

#include <chrono>
#include <future>

#include "cluster/link/question_desk.h"

namespace skein::cluster {
namespace {

// A node that hangs must not make everybody who asks wait: those are threads that probes need.
constexpr int kMisses = 2;
constexpr TimeMs kMuteMs = 5'000;

}  // namespace

void PeerAskers::Renew(const Member& member, bool new_link) {
  std::shared_ptr<Asker> asker = MakeAsker(member.address, options_.credentials, member.node);
  const MutexLock lock(mutex_);
  Peer& peer = peers_[member.number];
  peer.asker.swap(asker);
  if (new_link) peer = {peer.asker};
}

void PeerAskers::Remove(shard::NodeNumber node) {
  const MutexLock lock(mutex_);
  peers_.erase(node);
}

std::vector<std::optional<admin::Response>> PeerAskers::Ask(
    const v1::Hello& hello, const std::vector<shard::NodeNumber>& nodes,
    const admin::Request& request, int ms) {
  std::vector<std::shared_ptr<Asker>> askers(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    // Without a link nobody is there, or a question would only wait for the same connection.
    if (nodes[i] >= shard::kMaxNodes || !table_.StatusOf(nodes[i]).up) continue;
    const MutexLock lock(mutex_);
    const Peer& peer = peers_[nodes[i]];
    if (peer.mute_until <= options_.clock()) askers[i] = peer.asker;
  }
  const v1::Question question = ToQuestion(request);
  std::vector<std::future<std::optional<admin::Response>>> answers(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (askers[i] == nullptr) continue;
    // An answer may come after nobody waits any longer.
    const auto promise = std::make_shared<std::promise<std::optional<admin::Response>>>();
    answers[i] = promise->get_future();
    askers[i]->Ask(hello, question, ms, [promise](const v1::Answer* answer, const auto&) {
      if (answer == nullptr) return promise->set_value(std::nullopt);
      promise->set_value(
          admin::Response{.status = static_cast<int>(answer->status()), .body = answer->body()});
    });
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(ms + ms / 4);
  std::vector<std::optional<admin::Response>> responses(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (answers[i].valid() && answers[i].wait_until(deadline) == std::future_status::ready)
      responses[i] = answers[i].get();
  }
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (askers[i] == nullptr) continue;
    Peer& peer = peers_[nodes[i]];
    peer.misses = responses[i].has_value() ? 0 : peer.misses + 1;
    if (peer.misses >= kMisses) peer.mute_until = options_.clock() + kMuteMs;
  }
  return responses;
}

}  // namespace skein::cluster

#include "cluster/link/peer_askers.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>

#include "cluster/link/question_desk.h"

namespace skein::cluster {
namespace {

// A node that hangs must not make everybody who asks wait: those are threads that probes need.
constexpr int kMisses = 2;
constexpr TimeMs kMuteMs = 5'000;

// What comes back after nobody waits any longer finds it still there.
struct Answers {
  std::mutex mutex;
  std::condition_variable all;
  std::vector<std::optional<admin::Response>> responses;
  size_t missing = 0;
};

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
  const auto answers = std::make_shared<Answers>();
  answers->responses.resize(nodes.size());
  answers->missing =
      nodes.size() - static_cast<size_t>(std::count(askers.begin(), askers.end(), nullptr));
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (askers[i] == nullptr) continue;
    askers[i]->Ask(hello, question, ms, [answers, i](const v1::Answer* answer, const auto&) {
      const std::lock_guard lock(answers->mutex);
      if (answer != nullptr) {
        admin::Response& response = answers->responses[i].emplace();
        response.status = static_cast<int>(answer->status());
        response.body = answer->body();
      }
      if (--answers->missing == 0) answers->all.notify_all();
    });
  }
  std::vector<std::optional<admin::Response>> responses;
  {
    std::unique_lock lock(answers->mutex);
    answers->all.wait_for(lock, std::chrono::milliseconds(ms + ms / 4),
                          [&] { return answers->missing == 0; });
    responses = answers->responses;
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

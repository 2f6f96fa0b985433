#include "broker/protocol/wills.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "broker/session/connect_rules.h"

namespace skein::shard {
namespace {

// The same if a crash makes us send it again, and no other will's.
uint64_t DedupIdOf(std::string_view client_id, const mqtt::Message& given, uint64_t number) {
  const std::string name = std::string(client_id) + '/' + std::to_string(given.received_at());
  return XXH3_64bits_withSeed(name.data(), name.size(), number) | 1;
}

}  // namespace

bool Wills::IsBeyondBound(std::string_view topic) {
  const std::optional<LimitHit> hit = session::JudgeWillTopic(topic, state_.limits);
  if (hit) state_.stats.Hit(*hit);
  return hit.has_value();
}

void Wills::Publish(session::Session* session) {
  session->will_due = kNever;
  if (session->will == nullptr) return;
  const std::unique_ptr<session::Will> will = std::move(session->will);
  const mqtt::Message& given = *will->message;
  if (!IsBeyondBound(given.topic()) && !dispatcher_.CostsTooMuch(given.topic()) &&
      (will->trusted || access_.MayPublishWill(*session, given.topic(), given.retain()))) {
    state_.stats.wills_sent.Add();
    Due due{{session->key.partition, ++state_.last_session_number},
            session->client_id(),
            {will->message, will->delay_seconds, will->trusted},
            state_.now,
            session->token(),
            session->client_hash()};
    if (session->recorded() && state_.ports.logs != nullptr) {
      Keep(&due);
      state_.last_will = due.kept_at;
      if (state_.cluster.MayWrite(due.key.partition)) waiting_.push_back(std::move(due));
    } else if (const Gate gate = Send(due); session->recorded() && gate.publication != 0) {
      // What it led to on this shard is in the same commit as the end of the will.
      Keep(&due);
      EndBehind(gate, due.key);
    }
  }
  state_.Record(*session, session::WillDone{}, nullptr);
}

Gate Wills::Send(const Due& due) {
  const mqtt::Message& given = *due.will.message;
  mqtt::Message::Init init;
  init.topic = given.topic();
  init.properties = given.properties();
  init.payload = given.payload();
  init.qos = given.qos();
  init.retain = given.retain();
  init.expiry_seconds = given.expiry_seconds();
  init.received_at = state_.now;
  init.publisher = due.publisher;
  init.client_hash = due.client_hash;
  const mqtt::MessagePtr message = mqtt::Message::Make(init);
  Dispatcher::Options options;
  options.anyhow = true;
  // It must not replace what was retained since: it keeps the time when it came due.
  options.retained = due.late;
  if (options.retained && given.retain() && state_.cluster.clustered()) {
    feed_.Retain(*message, due.since);
    feed_.Announce(message->ReceivedAt(due.since));
  }
  const bool answered = given.qos() != Qos::kAtMostOnce;
  if (answered && state_.cluster.has_others())
    options.dedup = {DedupIdOf(due.client_id, given, due.key.number), true};
  Gate gate;
  dispatcher_.Publish(message, answered ? &gate : nullptr, options);
  return gate;
}

void Wills::Keep(Due* due) {
  state_.Append(due->key, session::Connected{due->client_id, 0, 5, due->will});
  due->kept_at = state_.Append(due->key, session::Disconnected{due->since, 0, due->since});
}

void Wills::EndBehind(const Gate& gate, const session::SessionKey& key) {
  const uint64_t number = gate.publication != 0 ? gate.publication : tracker_.Open({}, 0);
  sending_.insert(key.partition);
  tracker_.Find(number)->done = [this, key](bool) {
    sending_.erase(sending_.find(key.partition));
    state_.Append(key, session::Ended{});
  };
  tracker_.Answer(gate.publication != 0 ? tracker_.Await(number) : tracker_.Asked(number), gate.lsn,
                  false);
}

void Wills::SendDurable() {
  for (; !waiting_.empty() && waiting_.front().kept_at <= state_.durable; waiting_.pop_front()) {
    Due& due = waiting_.front();
    if (MaySend(due.key.partition)) {
      EndBehind(Send(due), due.key);
    } else {
      parked_[due.key.partition].push_back(std::move(due));
    }
  }
}

bool Wills::Restore(const session::SessionImage& image) {
  const bool over = image.disconnected_at != kNever && image.expiry_seconds == 0;
  if (!over || !image.will.has_value() || image.will_due == kNever) return false;
  parked_[image.key.partition].push_back({image.key, image.client_id, *image.will, image.will_due});
  state_.last_session_number = std::max(state_.last_session_number, image.key.number);
  return true;
}

void Wills::SendParked() {
  for (auto& [partition, wills] : parked_) {
    if (!MaySend(partition)) continue;
    for (Due& due : std::exchange(wills, {})) {
      due.late = true;
      EndBehind(Send(due), due.key);
    }
  }
  std::erase_if(parked_, [](const auto& each) { return each.second.empty(); });
}

void Wills::Forget(session::PartitionId partition) {
  parked_.erase(partition);
  std::erase_if(waiting_, [partition](const Due& due) { return due.key.partition == partition; });
}

}  // namespace skein::shard

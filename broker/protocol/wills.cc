#include "broker/protocol/wills.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <optional>
#include <utility>

#include "broker/session/connect_rules.h"

namespace skein::shard {
namespace {

// No client id has U+0000 in it [MQTT-1.5.4-2]; the claim and the client id follow.
constexpr std::string_view kInsured("\0will/", 6);
// A partition that comes so soon after a link has ended is that node's.
constexpr TimeMs kFailoverMs = 10'000;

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

mqtt::MessagePtr Wills::TakeAllowed(session::Session* session) {
  const std::unique_ptr<session::Will> will = std::move(session->will);
  if (will == nullptr) return {};
  const mqtt::Message& given = *will->message;
  const bool allowed =
      !IsBeyondBound(given.topic()) && !dispatcher_.CostsTooMuch(given.topic()) &&
      (will->trusted || access_.MayPublishWill(*session, given.topic(), given.retain()));
  return allowed ? will->message : mqtt::MessagePtr();
}

void Wills::Publish(session::Session* session) {
  session->will_due = kNever;
  if (session->will == nullptr) return;
  if (const mqtt::MessagePtr message = TakeAllowed(session)) {
    const uint64_t number = ++state_.last_session_number;
    Due due{{session->key.partition, number},
            message,
            DedupIdOf(session->client_id(), *message, number),
            state_.now};
    due.publisher = session->token();
    due.client_hash = session->client_hash();
    if (session->recorded() && state_.ports.logs != nullptr) {
      Keep(&due, session->client_id());
      state_.last_will = due.kept_at;
      if (state_.cluster.MayWrite(due.key.partition)) waiting_.push_back(std::move(due));
    } else if (const Gate gate = Send(due); session->recorded() && gate.publication != 0) {
      // What it led to on this shard is in the same commit as the end of the will.
      Keep(&due, session->client_id());
      EndBehind(gate, due);
    }
  }
  state_.Record(*session, session::WillDone{}, nullptr);
}

void Wills::PublishKept(const session::SessionKey& key, std::string_view client_id,
                        mqtt::MessagePtr message) {
  Due due{key, message, DedupIdOf(client_id, *message, key.number), state_.now};
  Keep(&due, client_id);
  waiting_.push_back(std::move(due));
}

size_t Wills::pending() const {
  size_t count = waiting_.size() + sending_.size();
  for (const auto& [partition, wills] : parked_)
    count += wills.size();
  return count;
}

void Wills::Publish(Due due) {
  if (MaySend(due.key.partition) && !parked_.contains(due.key.partition))
    return EndBehind(Send(due), due);
  parked_[due.key.partition].push_back(std::move(due));
}

session::SessionKey Wills::Insure(const ClientClaim& claim) {
  if (state_.ports.logs == nullptr || state_.ports.store->full() ||
      state_.cluster.starved().Has(claim.partition))
    return {claim.partition, 0};
  const session::SessionKey key{claim.partition, ++state_.last_session_number};
  const std::string name = std::string(kInsured) + std::to_string(claim.id) + "/" + claim.client_id;
  state_.Append(key, session::Connected{name, 0, 5, session::WillRecord{claim.will, 0, true}});
  return key;
}

Gate Wills::Send(const Due& due) {
  const mqtt::Message& given = *due.message;
  if (!given.from_broker()) state_.stats.wills_sent.Add();
  mqtt::Message::Init init;
  init.topic = given.topic();
  init.properties = given.properties();
  init.payload = given.payload();
  init.qos = given.qos();
  init.retain = given.retain();
  init.from_broker = given.from_broker();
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
  const bool acknowledged = given.qos() != Qos::kAtMostOnce;
  if (acknowledged && (state_.cluster.has_others() || given.from_broker()))
    options.dedup = {due.dedup_id, true};
  Gate gate;
  dispatcher_.Publish(message, acknowledged || due.done ? &gate : nullptr, options);
  return gate;
}

void Wills::Keep(Due* due, std::string_view client_id) {
  state_.Append(due->key,
                session::Connected{client_id, 0, 5, session::WillRecord{due->message, 0, true}});
  due->kept_at = state_.Append(due->key, session::Disconnected{due->since, 0, due->since});
}

void Wills::EndBehind(const Gate& gate, const Due& due) {
  if (!state_.cluster.has_others() && gate.publication == 0) {
    state_.Append(due.key, session::Ended{});  // in one commit with all that it has led to
    return;
  }
  const uint64_t number = gate.publication != 0 ? gate.publication : tracker_.Open({}, 0);
  sending_.insert(due.key.partition);
  tracker_.Find(number)->done = [this, key = due.key, done = due.done](bool) {
    sending_.erase(sending_.find(key.partition));
    if (key.number != 0) state_.Append(key, session::Ended{});
    if (done) done();
  };
  tracker_.Answer(gate.publication != 0 ? tracker_.Await(number) : tracker_.Asked(number), gate.lsn,
                  false);
}

void Wills::SendDurable() {
  for (; !waiting_.empty() && waiting_.front().kept_at <= state_.durable; waiting_.pop_front())
    Publish(std::move(waiting_.front()));
}

bool Wills::Restore(const session::SessionImage& image) {
  if (!image.will.has_value() || image.expiry_seconds != 0) return false;
  const std::string& name = image.client_id;
  Due due{image.key, image.will->message, DedupIdOf(name, *image.will->message, image.key.number),
          image.will_due};
  if (name.starts_with(kInsured)) {
    std::from_chars(name.data() + kInsured.size(), name.data() + name.size(), due.dedup_id);
    due.since = state_.now - peer_down_at_ < kFailoverMs ? peer_down_at_ : state_.now;
    due.late = true;
    insured_[image.key.partition].emplace_back(name.substr(name.find('/', kInsured.size()) + 1),
                                               due);
  } else if (image.disconnected_at == kNever || image.will_due == kNever) {
    return false;
  } else {
    parked_[image.key.partition].push_back(std::move(due));
  }
  state_.last_session_number = std::max(state_.last_session_number, image.key.number);
  return true;
}

Wills::Insured Wills::TakeInsured(session::PartitionId partition) {
  auto found = insured_.extract(partition);
  return found.empty() ? Insured() : std::move(found.mapped());
}

void Wills::SendParked() {
  for (auto& [partition, wills] : parked_) {
    if (!MaySend(partition)) continue;
    for (Due& due : std::exchange(wills, {})) {
      due.late = true;
      EndBehind(Send(due), due);
    }
  }
  std::erase_if(parked_, [](const auto& each) { return each.second.empty(); });
}

void Wills::Forget(session::PartitionId partition) {
  parked_.erase(partition);
  insured_.erase(partition);
  std::erase_if(waiting_, [partition](const Due& due) { return due.key.partition == partition; });
}

}  // namespace skein::shard

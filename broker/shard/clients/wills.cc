#include "broker/shard/clients/wills.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "broker/base/hash.h"
#include "broker/mqtt/codec.h"
#include "broker/session/connect_rules.h"
#include "broker/shard/clients/claims.h"
#include "broker/shard/kernel/mount.h"
#include "broker/shard/publish/origins.h"
#include "broker/shard/publish/payload_checks.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::clients {
namespace {

// The same if a crash makes us send it again, and no other will's.
uint64_t DedupIdOf(std::string_view client_id, const mqtt::Message& given, uint64_t number) {
  const std::string name = std::string(client_id) + '/' + std::to_string(given.received_at());
  return StableHash(name, number) | 1;
}

}  // namespace

mqtt::MessagePtr WillOf(const Env& env, const Connection& connection, const mqtt::Connect& connect,
                        std::string_view tenant) {
  if (!connect.will.has_value()) return {};
  mqtt::Will will = *connect.will;
  tenants::Mounter mounter;
  if (!tenant.empty()) {
    mounter.Mount(env.tenants.PrefixOf(tenant),
                  env.options.listeners[connection.listener].mounts_response_topic, &will.topic,
                  &will.properties);
  }
  std::string scratch;
  mqtt::Message::Init init;
  init.topic = will.topic;
  init.properties = mqtt::ForwardableProperties(will.properties, &scratch);
  init.payload = will.payload;
  init.qos = will.qos;
  init.retain = will.retain;
  init.received_at = env.now;
  if (will.properties.Has(mqtt::PropertyId::kMessageExpiryInterval)) {
    init.expiry_seconds =
        std::min(will.properties.message_expiry_interval, mqtt::Message::kNoExpiry - 1);
  }
  return mqtt::Message::Make(init);
}

mqtt::MessagePtr WillForChecks(const Env& env, mqtt::MessagePtr will, const mqtt::Origin& client) {
  if (env.definitions.Of(will->topic()).checks.empty()) return will;
  return publish::WithOrigin(env, std::move(will), client.client_id, client.user_name);
}

bool Wills::IsBeyondBound(std::string_view topic) {
  const std::optional<LimitHit> hit = session::JudgeWillTopic(topic, env_.limits);
  if (hit) env_.stats.Hit(*hit);
  return hit.has_value();
}

mqtt::MessagePtr Wills::TakeAllowed(session::Session* session) {
  const std::unique_ptr<session::Will> will = std::move(session->will);
  if (will == nullptr) return {};
  logins_.OnWillEnd(*will);
  const mqtt::Message& given = *will->message;
  const size_t prefix = std::min(env_.tenants.PrefixOf(*session).size(), given.topic().size());
  const bool allowed = !IsBeyondBound(given.topic().substr(prefix)) &&
                       !dispatcher_.CostsTooMuch(given.topic()) &&
                       access_.MayPublishDueWill(*session, *will);
  if (!allowed) return {};
  return publish::WithOrigin(env_, will->message, session->client_id(), session->user_name());
}

Wills::Due Wills::MakeDue(session::PartitionId partition, const std::string& client_id,
                          mqtt::MessagePtr will) {
  // The partition's last owner may have given the next number to a will that has ended since.
  if (cluster_.clustered()) journal_.SkipEarlierKeyNumbers();
  return DueOf({.key = {partition, journal_.NewKeyNumber()},
                .client_id = client_id,
                .will = std::move(will),
                .due = env_.now});
}

Wills::Due Wills::DueOf(const session::ClientEntry& entry) {
  return {.key = entry.key,
          .message = entry.will,
          .dedup_id = entry.claim != 0 ? entry.claim
                                       : DedupIdOf(entry.client_id, *entry.will, entry.key.number),
          .since = entry.due,
          .client_id = entry.client_id,
          .user_name = entry.user_name,
          .held_until = static_cast<TimeMs>(entry.up_to),
          .claim = entry.claim,
          .login = entry.login};
}

void Wills::Publish(session::Session* session) {
  session->will_due = kNever;
  const bool recorded = persisted_.End(*session) || session->recorded();
  if (session->will == nullptr) return;
  if (const mqtt::MessagePtr message = TakeAllowed(session)) {
    Due due = MakeDue(session->key.partition, session->client_id(), message);
    due.publisher = session->token();
    if (permits_.IsRecalled(session->client_id())) {
      if (recorded) Keep(&due);
      if (!recorded) due.key.number = 0;
      if (!recorded || journal_.MayWrite(due.key.partition))
        permits_.HoldWill(session->client_id(), [this, due] { SendHeld(due); });
    } else if (session->recorded() && env_.ports.logs != nullptr) {
      Keep(&due);
      last_kept_ = due.kept_at;
      if (journal_.MayWrite(due.key.partition))
        waiting_[due.key.partition].push_back(std::move(due));
    } else if (const Gate gate = Send(due); recorded && gate.publication != kNoPublication) {
      // What it led to on this shard is in the same commit as the end of the will.
      Keep(&due);
      EndBehind(gate, due);
    }
  }
  journal_.Record(*session, session::WillDone{}, nullptr);
}

void Wills::SendHeld(Due due) {
  due.late = env_.now - due.since >= kClaimPatienceMs;  // a transient client waits no longer
  if (due.key.number == 0 || env_.ports.logs == nullptr) return EndBehind(Send(due), due);
  if (due.kept_at <= journal_.durable()) return Publish(std::move(due));
  last_kept_ = std::max(last_kept_, due.kept_at);
  std::deque<Due>& wills = waiting_[due.key.partition];
  wills.insert(std::ranges::upper_bound(wills, due.kept_at, {}, &Due::kept_at), due);
}

void Wills::PublishKept(const session::SessionKey& key, std::string_view client_id,
                        mqtt::MessagePtr message) {
  Due due{key, message, DedupIdOf(client_id, *message, key.number), env_.now};
  due.client_id = client_id;
  Keep(&due);
  waiting_[key.partition].push_back(std::move(due));
}

size_t Wills::pending() const {
  size_t count = sending_.size();
  waiting_.ForEach([&](session::PartitionId, const auto& wills) { count += wills.size(); });
  parked_.ForEach([&](session::PartitionId, const Parked& each) { count += each.wills.size(); });
  return count;
}

void Wills::Publish(Due due) {
  if (MaySend(due.key.partition) && !parked_.ids().Has(due.key.partition))
    return EndBehind(Send(due), due);
  Park(std::move(due));
}

void Wills::Park(Due due) {
  waits_ = true;
  Parked& parked = parked_[due.key.partition];
  if (!due.message->from_broker()) parked.client_ids.insert(due.client_id);
  parked.wills.push_back(std::move(due));
}

void Wills::DropOvertaken(session::PartitionId partition, const std::string& client_id) {
  for (auto each = under_way_.lower_bound({client_id, PublicationId{}});
       each != under_way_.end() && each->first == client_id; ++each)
    tracker_.Find(each->second)->overtaken = true;
  DropParked(partition, client_id);
}

void Wills::DropParked(session::PartitionId partition, const std::string& client_id) {
  Parked* const parked = parked_.Find(partition);
  if (parked == nullptr || parked->client_ids.erase(client_id) == 0) return;
  std::erase_if(parked->wills, [&](const Due& due) {
    if (due.client_id != client_id || due.message->from_broker()) return false;
    persisted_.End(due.key);
    if (due.done) due.done();
    return true;
  });
}

mqtt::MessagePtr Wills::MessageOf(const Due& due, TimeMs at, ShardStats* stats) const {
  const mqtt::Message& given = *due.message;
  mqtt::Message::Init init = given.ToInit();
  init.received_at = at;
  if (given.has_expiry() && at < env_.now) {  // the interval begins now
    init.expiry_seconds = static_cast<uint32_t>(std::min<TimeMs>(
        given.expiry_seconds() + (env_.now - at) / 1'000, mqtt::Message::kNoExpiry - 1));
  }
  init.publisher = due.publisher;
  if (!given.from_broker() && !due.client_id.empty())
    init.client_hash = session::Session::HashOf(due.client_id);
  std::string stamped;
  env_.definitions.Of(init.topic).stamps.Apply(given.origin(), &init, &stamped, stats);
  return mqtt::Message::Make(init, given.origin());
}

bool Wills::IsRefusedByCheck(const rules::Input& will) {
  return publish::JudgeByChecks(env_, will).refused && publish::RunChecks(env_, will).refused;
}

bool Wills::FailsCheck(const Connection& connection, const mqtt::Connect& connect,
                       const auth::Grant& grant) {
  if (!env_.checks.any()) return false;
  const mqtt::MessagePtr will = WillOf(env_, connection, connect, grant.tenant);
  return IsRefusedByCheck({will->ToInit(), {grant.client_id, grant.user_name}});
}

void Wills::RetainLate(const Due& due) {
  if (IsRefusedByCheck({due.message->ToInit(), due.message->origin()})) return;
  retained_.StoreWill(MessageOf(due, due.since, nullptr));
}

void Wills::Withhold(const Due& due) {
  if (due.since != 0 && env_.ports.retained->WrittenAt(due.message->topic()) == due.since)
    retained_.OnWillWithheld(MessageOf(due, due.since, nullptr));
}

Gate Wills::Send(const Due& due) {
  const mqtt::Message& given = *due.message;
  // Its device has returned under another client id.
  if (due.held_until != 0 && given.retain() &&
      env_.ports.retained->WrittenAt(given.topic()) > due.since)
    return {};
  if (env_.checks.any() && publish::RunChecks(env_, {given.ToInit(), given.origin()}).refused)
    return {};
  if (!given.from_broker()) env_.stats.wills_sent.Add();
  // A subscriber's shard compares this time with the stored value's, which may be newer.
  const bool backdated = due.late && given.retain();
  const mqtt::MessagePtr message = MessageOf(due, backdated ? due.since : env_.now, &env_.stats);
  publish::Dispatcher::Options options;
  options.anyhow = true;
  // It must not replace what was retained since: it keeps the time when it came due.
  if (due.late) options.retain_at = due.since;
  // A full disk takes no retained messages, but a status must not stay "online" for that.
  if (!due.late && given.retain() && journal_.disk_full()) {
    const TimeMs written_at = env_.ports.retained->WrittenAt(given.topic());
    if (written_at != 0) options.retain_at = std::max(env_.now, written_at + 1);
  }
  const bool acknowledged = given.qos() != Qos::kAtMostOnce;
  if (acknowledged && (cluster_.has_others() || given.from_broker() || given.retain()))
    options.dedup = {due.dedup_id, true};
  Gate gate;
  dispatcher_.Publish(message, acknowledged || due.done ? &gate : nullptr, options);
  return gate;
}

void Wills::Keep(Due* due) {
  due->kept_at = entries_.Put({.kind = EntryKind::kWill,
                               .key = due->key,
                               .client_id = due->client_id,
                               .claim = due->claim,
                               .user_name = due->user_name,
                               .up_to = static_cast<uint64_t>(due->held_until),
                               .will = due->message,
                               .due = due->since,
                               .login = due->login});
}

void Wills::EndBehind(const Gate& gate, const Due& due) {
  if (!cluster_.has_others() && gate.publication == kNoPublication) {
    persisted_.End(due.key);  // in one commit with all that it has led to
    return;
  }
  const PublicationId number =
      gate.publication != kNoPublication ? gate.publication : tracker_.Open({}, 0);
  sending_.insert(due.key.partition);
  const auto listed = due.message->from_broker() ? under_way_.end()
                                                 : under_way_.emplace(due.client_id, number).first;
  tracker_.Find(number)->done = [this, key = due.key, listed, done = due.done](bool) {
    sending_.erase(sending_.find(key.partition));
    if (listed != under_way_.end()) under_way_.erase(listed);
    persisted_.End(key);
    if (done) done();
  };
  tracker_.Answer(
      gate.publication != kNoPublication ? tracker_.Await(number) : tracker_.Asked(number),
      gate.lsn, false);
}

void Wills::SendDurable() {
  std::vector<Due> ready;
  waiting_.ForEach([&](session::PartitionId partition, std::deque<Due>& wills) {
    for (; !wills.empty() && wills.front().kept_at <= journal_.durable(); wills.pop_front())
      ready.push_back(std::move(wills.front()));
    if (wills.empty()) waiting_.Erase(partition);
  });
  absl::c_stable_sort(ready, [](const Due& a, const Due& b) { return a.kept_at < b.kept_at; });
  for (Due& due : ready)
    Publish(std::move(due));
}

void Wills::RestoreEntry(const session::ClientEntry& entry) {
  if (entry.kind != EntryKind::kWill || receipts::IsReceipt(*entry.will)) return;
  if (entry.up_to != 0) return;  // see HeldWills
  if (entry.claim != 0) return persisted_.Restore(entry);
  Park(DueOf(entry));
}

void Wills::RunWaiting() {
  persisted_.WriteDeferred();
  SendParked();
  waits_ = !parked_.empty() || persisted_.any_deferred();
}

[[gnu::noinline]] void Wills::SendParked() {
  parked_.ForEach([this](session::PartitionId partition, Parked& parked) {
    if (!MaySend(partition)) return;
    for (Due& due : std::exchange(parked, {}).wills) {
      due.late = true;
      EndBehind(Send(due), due);
    }
    if (parked.wills.empty()) parked_.Erase(partition);
  });
}

void Wills::CheckEverything() const {
  SKEIN_CHECK(waits_ || (parked_.empty() && !persisted_.any_deferred())) << "a will is forgotten";
  waiting_.ForEach([](session::PartitionId partition, const std::deque<Due>& wills) {
    SKEIN_CHECK(std::ranges::is_sorted(wills, {}, &Due::kept_at));
    for (const Due& due : wills)
      SKEIN_CHECK(due.key.partition == partition && due.key.number != 0 && due.message);
  });
}

}  // namespace skein::shard::clients

#include "broker/shard/clients/presence.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "broker/base/json_text.h"
#include "broker/base/time_text.h"
#include "broker/routing/topic.h"
#include "broker/session/assigned_ids.h"
#include "broker/session/connector_ids.h"
#include "broker/shard/clients/client_events.h"

namespace skein::shard::clients {
namespace {

using session::PartitionId;

constexpr uint64_t kReservedAtOnce = 1 << 20;
// Events count from 2026 on: so they stay below 2^53, which JavaScript can read, until 2094.
constexpr uint64_t kFirstEventNumber = FirstKeyNumber(1'767'225'600'000);

}  // namespace

ClientOrigin OriginOf(Uses<Env, ConnectionTable> uses, const Connection& connection) {
  if (!uses.env_.options.presence) return {};
  return {uses.connections_.peer(connection).name,
          std::string(uses.connections_.ListenerName(connection)), uses.env_.options.node_name};
}

Presence::Presence(Uses uses, Wills* wills, const Claims* claims, ClientEntries* entries)
    : Uses(uses), wills_(*wills), claims_(*claims), entries_(*entries) {
  // By the clock, too: a node without a disk has nothing else.
  if (env_.options.presence)
    journal_.SkipKeyNumbers(std::max(kFirstEventNumber, FirstKeyNumber(env_.now)));
}

Presence::Online* Presence::Find(PartitionId partition, const std::string& client_id) {
  auto* const clients = Reports(partition) ? online_.Find(partition) : nullptr;
  if (clients == nullptr) return nullptr;
  const auto found = clients->find(client_id);
  return found == clients->end() ? nullptr : &found->second;
}

void Presence::Connected(const Who& who, std::string_view user_name, const ClientOrigin& origin,
                         bool session_present) {
  if (!Reports(who.partition) || session::IsConnectorId(who.client_id) ||
      session::IsHttpId(who.client_id))
    return;
  Online* const before = Find(who.partition, who.client_id);
  if (before != nullptr && who.claim != 0 && before->claim == who.claim) {
    before->doubtful = before->taken = false;
    return;
  }
  if (!HasRoom(who.partition)) {
    deferred_[who.partition][who.client_id] = {who.claim, std::string(user_name), origin,
                                               session_present};
    return;
  }
  if (deferred_.ids().Has(who.partition)) deferred_[who.partition].erase(who.client_id);
  if (before != nullptr) entries_.Erase(EntryKind::kOnline, {who.partition, before->number});
  const Online online{journal_.NewKeyNumber(), who.claim, std::string(user_name)};
  entries_.Put({EntryKind::kOnline,
                {who.partition, online.number},
                who.client_id,
                who.claim,
                online.user_name});
  online_[who.partition][who.client_id] = online;
  Report(who, "connected", user_name,
         {{"address", origin.address},
          {"listener", origin.listener},
          {"node", origin.node},
          {"session_present", session_present},
          {"takeover", before != nullptr}});
}

bool Presence::HasRoom(PartitionId partition) const {
  return !journal_.disk_full() && !cluster_.starved().Has(partition) &&
         wills_.pending() < kMaxPending;
}

bool Presence::ReportDeferred() {
  size_t left = 1'000;  // in one turn
  deferred_.ForEach([&](PartitionId partition, auto& clients) {
    for (; left > 0 && !clients.empty() && HasRoom(partition); --left) {
      const auto next = clients.extract(clients.begin());
      const Deferred& its = next.mapped();
      Connected({partition, next.key(), its.claim}, its.user_name, its.origin, its.session_present);
    }
    if (clients.empty()) deferred_.Erase(partition);
  });
  return left == 0;
}

void Presence::DropDeferred(const Who& who) {
  if (!deferred_.ids().Has(who.partition)) return;
  auto& clients = deferred_[who.partition];
  const auto found = clients.find(who.client_id);
  if (found == clients.end() || found->second.claim != who.claim) return;
  clients.erase(found);
  env_.stats.presence_unreported.Add();
}

void Presence::Disconnected(const Who& who, EndReason why) {
  DropDeferred(who);
  if (why != EndReason::kTakeover)
    return ReportOffline(who, kEndReasonNames[static_cast<size_t>(why)]);
  Online* const online = Find(who.partition, who.client_id);
  if (online == nullptr || online->claim != who.claim || online->taken) return;
  online->taken = true;
  taken_.push_back({env_.now + kSuccessorMs, {who.partition, online->number}, who.client_id});
}

void Presence::Lost(const Who& who) {
  DropDeferred(who);
  ReportOffline(who, "lost");
}

void Presence::ReportTaken() {
  for (; !taken_.empty() && taken_.front().due <= env_.now; taken_.pop_front()) {
    const Taken& taken = taken_.front();
    const Online* const online = Find(taken.key.partition, taken.client_id);
    if (online != nullptr && online->taken && online->number == taken.key.number)
      ReportOffline({taken.key.partition, taken.client_id, online->claim}, "takeover");
  }
}

void Presence::ReportOffline(const Who& who, std::string_view why) {
  const Online* const online = Find(who.partition, who.client_id);
  if (online == nullptr || online->claim != who.claim) return;
  const session::Session* const session = sessions_.Find(who.client_id);
  entries_.Erase(EntryKind::kOnline, {who.partition, online->number});
  Report(
      who, "disconnected", online->user_name,
      {{"reason", why}, {"session", session != nullptr && session->durable() ? "kept" : "ended"}});
  online_[who.partition].erase(online_[who.partition].find(who.client_id));
}

void Presence::Ended(const session::Session& session, std::string_view why) {
  const Who who{session.key.partition, session.client_id()};
  // Of one that is taken over the next event says it.
  if (Reports(who.partition) && session.of_client() &&
      Find(who.partition, who.client_id) == nullptr)
    Report(who, "ended", session.user_name(), {{"reason", why}});
}

session::SessionKey Presence::NextKey(PartitionId partition) {
  if (Reserved& reserved = reserved_[partition]; journal_.key_number() >= reserved.up_to) {
    if (reserved.number != 0)
      entries_.Erase(EntryKind::kPresenceNumbers, {partition, reserved.number});
    reserved.number = journal_.NewKeyNumber();
    reserved.up_to = reserved.number + kReservedAtOnce;
    entries_.Put({.kind = EntryKind::kPresenceNumbers,
                  .key = {partition, reserved.number},
                  .up_to = reserved.up_to});
  }
  return {partition, journal_.NewKeyNumber()};
}

void Presence::Report(const Who& who, std::string_view event, std::string_view user_name,
                      const nlohmann::ordered_json& details) {
  const session::SessionKey key = NextKey(who.partition);
  nlohmann::ordered_json json = {{"event", event},
                                 {"client_id", who.client_id},
                                 {"number", key.number - kFirstEventNumber},
                                 {"time", TimeText(env_.WallNow())},
                                 {"username", nullptr}};
  if (!user_name.empty()) json["username"] = user_name;
  json.update(details);
  const std::string payload = JsonText(json);
  const std::string topic =
      "$events/clients/" + routing::AsTopicLevel(who.client_id) + "/" + std::string(event);
  if (topic.size() > UINT16_MAX) return env_.stats.presence_unreported.Add();
  wills_.PublishKept(key, who.client_id,
                     mqtt::Message::Make({.topic = topic,
                                          .payload = payload,
                                          .qos = Qos::kAtLeastOnce,
                                          .from_broker = true,
                                          .received_at = env_.now}));
}

void Presence::RestoreEntry(const session::ClientEntry& entry) {
  if (entry.kind == EntryKind::kPresenceNumbers) {
    reserved_[entry.key.partition] = {entry.key.number, entry.up_to};
    journal_.SkipKeyNumbers(entry.up_to);
  } else if (entry.kind == EntryKind::kOnline) {
    // Without presence, the entry stays until an owner reports again.
    online_[entry.key.partition][entry.client_id] = {entry.key.number, entry.claim, entry.user_name,
                                                     /*doubtful=*/true};
  }
}

void Presence::Doubt(PartitionId partition) {
  deferred_.Erase(partition);
  if (!online_.ids().Has(partition)) return;
  for (auto& [client_id, online] : online_[partition])
    online.doubtful = true;
}

void Presence::Settle(PartitionId partition) {
  if (!Reports(partition) || !online_.ids().Has(partition)) return;
  auto& clients = online_[partition];
  for (auto next = clients.begin(); next != clients.end();) {
    const auto& [client_id, online] = *next++;
    if (online.doubtful) ReportOffline({partition, client_id, online.claim}, "lost");
  }
}

// ClientRegistry adopts the clients that have a claim, and settles a cluster's partitions.
void Presence::OnRedefined(const Definitions& before) {
  if (before.presence || !env_.options.presence) return;
  journal_.SkipKeyNumbers(std::max(kFirstEventNumber, FirstKeyNumber(env_.now)));
  PartitionSet(online_.ids()).ForEach([this](PartitionId partition) { Doubt(partition); });
  sessions_.ForEach([this](const session::Session& session) {
    if (!session.connected() || !session.of_client()) return;
    const Connection& connection = connections_[session.connection];
    if (claims_.IdOf(connection) != 0) return;
    Adopt({session.key.partition, session.client_id()}, session.user_name(),
          OriginOf(*this, connection));
  });
  if (recovered_) OnRecovered();
}

void Presence::Adopt(const Who& who, std::string_view user_name, const ClientOrigin& origin) {
  if (Online* const online = Find(who.partition, who.client_id)) {
    online->claim = who.claim;
    online->doubtful = online->taken = false;
  } else {
    deferred_[who.partition][who.client_id] = {who.claim, std::string(user_name), origin};
  }
}

void Presence::OnRecovered() {
  recovered_ = true;
  if (cluster_.clustered()) return;
  online_.ids().ForEach([this](PartitionId partition) { Settle(partition); });
}

}  // namespace skein::shard::clients

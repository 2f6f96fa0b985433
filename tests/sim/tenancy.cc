#include "tests/sim/tenancy.h"

#include <array>
#include <utility>

#include "broker/mqtt/codec.h"
#include "broker/shard/node/tenant_purge.h"
#include "tests/sim/world_options.h"
#include "tests/support/client_packets.h"

namespace skein::sim {
namespace {

using mqtt::PacketType;
using mqtt::PropertyId;

constexpr std::array kTenantNames = {"a", "b", "ab"};
// The first two are also those of the world's other clients, whose books would notice a stranger.
constexpr std::array kTenantTopics = {"t/0", "s/0", "tenants/b/t/0"};
constexpr uint32_t kOfGroup = 2;  // a subscription identifier

// The password names the tenant.
struct TenantLogins final : auth::Authenticator {
  auth::Decision Begin(const auth::ConnectRequest& request, const Done&,
                       std::unique_ptr<auth::Exchange>*) override {
    auth::Grant grant;
    grant.tenant = request.password.value_or("");
    grant.user_name = tenants::WholeUserName(grant.tenant, request.user_name.value_or(""));
    grant.superuser = grant.any_session = !grant.tenant.empty();
    return auth::Decision::Allow(std::move(grant));
  }

  std::map<shard::NodeNumber, tenants::Registry> registries;
};

// Presence events count towards their tenant's quota, and their judge wants all of them.
bool HasQuotas(const shard::Definitions& definitions) {
  return !definitions.presence;
}

tenants::Configured FirstTenants(bool with_quota) {
  tenants::Configured configured;
  for (const char* const name : kTenantNames)
    configured.listed[name] = {.name = name};
  configured.listed["ab"].max_queued_bytes = with_quota ? 500 : 0;
  return configured;
}

std::string PrefixOfParty(const std::string& tenant) {
  return tenant.empty() ? "" : "tenants/" + tenant + "/";
}

}  // namespace

void Tenancy::Configure(shard::NodeOptions* options) {
  options->complete = [logins = std::make_shared<TenantLogins>()](shard::ShardOptions* shard,
                                                                  shard::Ports* ports) {
    ports->authenticator = logins.get();
    const auto [registry, is_new] = logins->registries.try_emplace(shard->node, nullptr);
    ports->tenants = &registry->second;
    if (is_new) ports->tenants->Configure(FirstTenants(HasQuotas(*shard)));
  };
}

void Tenancy::ForgetTenant(shard::Mail* mail) {
  auto* const open = std::get_if<shard::RelayOpen>(mail);
  if (open == nullptr || open->login == nullptr) return;
  auth::Grant& grant = open->login->grant;
  if (!grant.tenant.empty())
    grant = {.client_id = std::string(tenants::OwnClientId(grant.tenant, grant.client_id))};
}

Tenancy::Tenancy(Machines* machines, Books* books, uint64_t seed, bool changes)
    : machines_(*machines),
      node_(machines->node()),
      books_(*books),
      changes_(changes),
      random_(seed),
      configured_(FirstTenants(HasQuotas(node_.definitions()))) {
  parties_.push_back({"", "back end", true});
  for (const char* const tenant : kTenantNames) {
    for (int number = 0; number < 3; ++number)
      parties_.push_back({tenant, "c" + std::to_string(number), number != 2});
  }
}

void Tenancy::Change() {
  const std::string name = kTenantNames[random_() % kTenantNames.size()];
  const auto [tenant, is_new] = configured_.listed.try_emplace(name, tenants::Spec{.name = name});
  tenants::Spec& spec = tenant->second;
  if (is_new) return;
  if (spec.deleting) {
    configured_.listed.erase(tenant);
    return;
  }
  spec.deleting = OneIn(3);
  spec.disabled = OneIn(4);
  spec.max_queued_bytes = OneIn(2) && HasQuotas(node_.definitions()) ? 500 : 0;
}

// One shard hears of the tenants, and removes some of what it has of those that are being deleted.
void Tenancy::Spread() {
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!machines_.Serves(at / kWorldShards)) return;
  shard::Core& core = node_.core(at);
  core.state().env.ports.tenants->Configure(configured_);
  for (const auto& [name, spec] : configured_.listed) {
    shard::TenantPurge purge(name);
    while (spec.deleting && purge.Step(&core) == shard::inspect::Question::Left::kMore)
      seen_.insert("deletion");
  }
}

void Tenancy::Step() {
  if (changes_ && OneIn(40)) Change();
  if (changes_ && OneIn(3)) Spread();
  for (Party& party : parties_)
    Read(&party);
  Party& party = parties_[random_() % parties_.size()];
  if (party.link < 0) {
    if (OneIn(2)) Connect(&party);
  } else if (OneIn(12)) {
    Drop(&party);
  } else if (party.accepted) {
    Publish(&party);
  }
}

void Tenancy::Finish() {
  for (Party& party : parties_) {
    Read(&party);
    Drop(&party);
  }
}

void Tenancy::Connect(Party* party) {
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!machines_.Serves(static_cast<shard::NodeNumber>(at / (node_.shards() / node_.nodes()))))
    return;
  testing_support::PropertyBlock properties;
  properties.FourByte(PropertyId::kSessionExpiryInterval, party->durable ? UINT32_MAX : 0);
  properties.TwoByte(PropertyId::kTopicAliasMaximum, OneIn(2) ? 2 : 0);
  testing_support::ConnectOptions connect{.clean_start = !party->durable,
                                          .keep_alive = 0,
                                          .client_id = party->id,
                                          .password = party->tenant,
                                          .properties = properties.bytes()};
  if (party->id == "c1") connect.user_name = "user";
  if (!party->tenant.empty())
    connect.will = {"w/0", PrefixOfParty(party->tenant) + "w/0", Qos::kAtLeastOnce, OneIn(2), ""};
  *party = {party->tenant, party->id, party->durable, party->connects + 1, node_.Open(at)};
  node_.Feed(party->link, testing_support::EncodeConnect(connect));
}

void Tenancy::Drop(Party* party) {
  if (party->link >= 0) node_.Drop(std::exchange(party->link, -1));
}

void Tenancy::Publish(Party* party) {
  std::string topic = kTenantTopics[random_() % kTenantTopics.size()];
  if (party->tenant.empty()) {
    // A tenant's "#" also matches its parent and its "$x".
    const std::array<std::string, 3> rests = {"", "/$x", "/" + topic};
    topic = std::string("tenants/") + kTenantNames[random_() % kTenantNames.size()];
    topic += rests[random_() % rests.size()];
  }
  testing_support::PropertyBlock properties;
  properties.Text(PropertyId::kResponseTopic, topic);
  const std::string payload = PrefixOfParty(party->tenant) + topic;
  if (party->id != "c0") {  // an alias keeps a connection from following its session
    properties.TwoByte(PropertyId::kTopicAlias, 1);
    if (std::exchange(party->own_alias, topic) == topic) topic.clear();
  }
  node_.Feed(party->link,
             testing_support::EncodePublish({.topic = topic,
                                             .payload = payload,
                                             .qos = OneIn(4) ? Qos::kAtMostOnce : Qos::kAtLeastOnce,
                                             .retain = OneIn(4),
                                             .packet_id = ++last_id_,
                                             .properties = properties.bytes()}));
}

void Tenancy::Read(Party* party) {
  if (party->link < 0) return;
  party->unread += std::exchange(node_.link(party->link).output, {});
  std::string_view rest = party->unread;
  while (mqtt::NextFrame(rest, UINT32_MAX).status != mqtt::FrameStatus::kNeedMore)
    OnPacket(party, testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5).value());
  party->unread.erase(0, party->unread.size() - rest.size());
  if (node_.link(party->link).closed()) Drop(party);
}

void Tenancy::OnPacket(Party* party, const testing_support::ServerPacket& packet) {
  const bool taken_over =
      packet.reason == static_cast<uint8_t>(mqtt::ReasonCode::kSessionTakenOver);
  if (party->connects == 1 && (packet.session_present || taken_over))
    books_.Broken(party->id + " of '" + party->tenant + "' has met another tenant's session");
  if (packet.type == PacketType::kPublish) Judge(party, packet);
  if (packet.reason >= 0x80 || node_.link(party->link).closed()) return;
  const auto subscribe = [&](const char* filter, uint32_t identifier) {
    testing_support::PropertyBlock properties;
    properties.Varint(PropertyId::kSubscriptionIdentifier, identifier);
    node_.Feed(party->link,
               testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, ++last_id_,
                                                {{filter, Qos::kAtLeastOnce}}, properties.bytes()));
  };
  if (packet.type == PacketType::kConnack) {
    party->accepted = true;
    subscribe(party->tenant.empty() ? "tenants/#" : "#", 1);
    if (!party->tenant.empty()) subscribe(OneIn(2) ? "$share/g/s/0" : "$queue/#", kOfGroup);
  } else if (packet.type == PacketType::kPublish && packet.qos != Qos::kAtMostOnce) {
    node_.Feed(party->link,
               testing_support::EncodeClientAck(PacketType::kPuback, packet.packet_id));
  }
}

void Tenancy::Judge(Party* party, const testing_support::ServerPacket& packet) {
  std::string topic = packet.topic;
  if (const auto* const alias = packet.Find(PropertyId::kTopicAlias)) {
    if (!topic.empty()) party->aliases[alias->number] = topic;
    topic = party->aliases[alias->number];
  }
  // A deleted tenant's retained messages are deleted, too.
  if (packet.payload.empty() && seen_.contains("deletion")) return;
  const auto* const response = packet.Find(PropertyId::kResponseTopic);
  if (PrefixOfParty(party->tenant) + topic != packet.payload || topic.starts_with('$') ||
      (response != nullptr && response->text != topic))
    books_.Broken(party->id + " of '" + party->tenant + "' got " + packet.payload + " as " + topic);
  if (party->tenant.empty()) return;
  if (packet.topic.empty()) seen_.insert("alias");
  if (packet.retain) seen_.insert("retained");
  if (packet.dup) seen_.insert("repeated");
  if (topic == "w/0") seen_.insert("will");
  if (packet.Numbers(PropertyId::kSubscriptionIdentifier) == std::vector{kOfGroup})
    seen_.insert("shared");
}

}  // namespace skein::sim

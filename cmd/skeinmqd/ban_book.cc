#include "cmd/skeinmqd/ban_book.h"

#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <semaphore>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_text.h"
#include "broker/node/broker.h"

namespace skein {
namespace {

using Json = nlohmann::json;

constexpr std::string_view kBans = "$skeinmq/bans/";
constexpr std::array<std::string_view, 3> kKinds = {"client_id", "user_name", "address"};

struct Name {
  auth::BanKind kind;
  std::string who;
};

std::optional<Name> NameOf(std::string_view topic) {
  if (!topic.starts_with(kBans)) return std::nullopt;
  topic.remove_prefix(kBans.size());
  const std::string_view kind = topic.substr(0, topic.find('/'));
  for (size_t i = 0; i < kKinds.size(); ++i) {
    if (kind != kKinds[i] || topic.size() <= kind.size()) continue;
    const std::string_view encoded = topic.substr(kind.size() + 1);
    Name name{static_cast<auth::BanKind>(i), {}};
    if (absl::WebSafeBase64Unescape(AsAbsl(encoded), &name.who)) return name;
  }
  return std::nullopt;
}

// A range with all of IPv4 in it, or all of IPv6 that is in use.
bool BansEverybody(const Name& name) {
  const std::optional<AddressRange> range =
      name.kind == auth::BanKind::kAddress ? AddressRange::Parse(name.who) : std::nullopt;
  const auto covers = [&range](std::string_view text) {
    const AddressRange all = *AddressRange::Parse(text);
    return range->bits() <= all.bits() && range->Contains(all.first());
  };
  return range && (covers("0.0.0.0/0") || covers("2000::/3"));
}

}  // namespace

std::string BanBook::TopicOf(auth::BanKind kind, const std::string& who) {
  return std::string(kBans) + std::string(kKinds[static_cast<size_t>(kind)]) + '/' +
         absl::WebSafeBase64Escape(who);
}

std::string BanBook::PayloadOf(const auth::Ban& ban) {
  const Json json = {{"until", ban.until == kNever ? Json() : Json(ban.until)}, {"note", ban.note}};
  return JsonText(json);
}

void BanBook::Apply(const mqtt::Message& message) {
  const std::optional<Name> name = NameOf(message.topic());
  if (!name) return;
  changed_ = true;
  const std::optional<auth::Ban> known = bans_.Get(name->kind, name->who);
  if (known && known->configured) return;
  if (message.payload().empty()) {
    bans_.Remove(name->kind, name->who);
    return;
  }
  if (!message.from_broker()) {
    log_.Log(LogLevel::kWarn, "ban.ignored",
             {{"banned", name->who}, {"why", "no node has set it; set it again if it is wanted"}});
    return;
  }
  const Json json = Json::parse(message.payload(), nullptr, false);
  auth::Ban ban;
  ban.kind = name->kind;
  ban.who = name->who;
  ban.shared = true;
  if (json.is_object() && json.contains("until") && json["until"].is_number_integer())
    ban.until = json["until"].get<TimeMs>();
  if (json.is_object() && json.contains("note") && json["note"].is_string())
    ban.note = json["note"].get<std::string>();
  if (const absl::Status status = bans_.Add(std::move(ban)); !status.ok()) {
    log_.Log(LogLevel::kError, "ban.not_kept",
             {{"banned", name->who}, {"who", name->who}, {"error", std::string(status.message())}});
  }
}

// One millisecond younger on every node: it replaces the original, and no later change.
mqtt::MessagePtr BanBook::Import(const mqtt::Message& message) {
  const std::optional<Name> name = NameOf(message.topic());
  if (!name) return {};
  const std::string_view kind = kKinds[static_cast<size_t>(name->kind)];
  const bool everybody = BansEverybody(*name);
  if (everybody) {
    log_.Log(LogLevel::kWarn, "ban.ignored",
             {{"banned", name->who},
              {"why",
               "this ban of release 43dda70 would ban everybody, and a client may have forged it; "
               "it is removed"}});
  } else {
    log_.Log(LogLevel::kWarn, "ban.imported",
             {{"kind", kind},
              {"banned", name->who},
              {"text",
               "in release 43dda70 a client could forge a ban; if no operator has set this one, "
               "lift it with `skeinmqctl bans remove`"}});
  }
  mqtt::Message::Init init;
  init.topic = message.topic();
  if (!everybody) init.payload = message.payload();
  if (!everybody && message.has_expiry()) init.expiry_seconds = message.expiry_seconds();
  init.qos = message.qos();
  init.retain = true;
  init.received_at = message.received_at() + 1;
  init.from_broker = true;
  return mqtt::Message::Make(init);
}

void BanBook::SaveImported(shard::Broker* broker) {
  if (imported_.empty()) return;
  broker->Ask(0, std::make_shared<shard::Question>(
                     [imported = std::exchange(imported_, {})](shard::Core* core) {
                       shard::ShardState& state = core->state();
                       for (const mqtt::MessagePtr& message : imported)
                         state.last_lsn = state.ports.store->AppendRetained(message);
                       return shard::Question::Left::kNothing;
                     }));
}

void BanBook::Load(shard::RetainedStore* retained, TimeMs now) {
  constexpr size_t kAtOnce = 256;
  std::binary_semaphore woken(0);
  const auto reader = retained->Open(std::string(kBans) + "#", [&woken] { woken.release(); });
  for (;;) {
    std::vector<mqtt::MessagePtr> messages;
    const auto result = reader->Read(now, kAtOnce, &messages);
    for (const mqtt::MessagePtr& message : messages) {
      if (message->from_broker()) {
        Apply(*message);
      } else if (mqtt::MessagePtr imported = Import(*message)) {
        imported_.push_back(std::move(imported));
      }
    }
    if (result == shard::RetainedReader::Result::kDone) break;
    if (result == shard::RetainedReader::Result::kPending) woken.acquire();
  }
  for (const mqtt::MessagePtr& message : imported_) {
    retained->Merge(message, now);
    Apply(*message);
  }
}

}  // namespace skein

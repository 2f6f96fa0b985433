#include "broker/admin/backend/ban_book.h"

#include <nlohmann/json.hpp>
#include <semaphore>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/admin/cluster/node.h"
#include "broker/base/absl_view.h"
#include "broker/base/hash.h"
#include "broker/base/json_reader.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"
#include "broker/net/clock.h"
#include "broker/shard/node/broker.h"

namespace skein::admin {
namespace {

constexpr std::string_view kBans = "$skeinmq/bans/";

auth::Ban BanOf(const BanBook::Name& name, const mqtt::Message& message) {
  const nlohmann::json json = ReadJson(message.payload()).value_or(nlohmann::json());
  auth::Ban ban;
  ban.kind = name.kind;
  ban.who = name.who;
  ban.shared = true;
  if (json.is_object() && json.contains("until") && json["until"].is_number_integer())
    ban.until = json["until"].get<TimeMs>();
  if (json.is_object() && json.contains("note") && json["note"].is_string())
    ban.note = json["note"].get<std::string>();
  return ban;
}

std::vector<mqtt::MessagePtr> ReadBans(shard::RetainedStore* retained, TimeMs now) {
  constexpr size_t kAtOnce = 256;
  const auto woken = std::make_shared<std::counting_semaphore<>>(0);
  const auto reader = retained->Open(std::string(kBans) + "#", [woken] { woken->release(); });
  std::vector<mqtt::MessagePtr> all;
  for (;;) {
    std::vector<mqtt::MessagePtr> messages;
    const auto result = reader->Read(now, kAtOnce, &messages);
    all.insert(all.end(), messages.begin(), messages.end());
    if (result == shard::RetainedReader::Result::kDone) return all;
    if (result == shard::RetainedReader::Result::kPending) woken->acquire();
  }
}

// The messages, which the retained store has by now, go to the disk.
void WriteRetained(shard::Broker* broker, std::vector<mqtt::MessagePtr> messages) {
  broker->Ask(0,
              std::make_shared<inspect::Question>([all = std::move(messages)](shard::Core* core) {
                shard::ShardState& state = core->state();
                for (const mqtt::MessagePtr& message : all)
                  state.journal.Appended(state.journal.store().AppendRetained(message));
                return inspect::Question::Left::kNothing;
              }));
}

}  // namespace

std::optional<BanBook::Name> BanBook::NameOf(std::string_view topic) {
  if (!topic.starts_with(kBans)) return std::nullopt;
  topic.remove_prefix(kBans.size());
  if (topic.find('/') == topic.npos) return std::nullopt;
  const auto kind = ParseEnum<auth::BanKind>(TakeField(&topic, '/'), kKinds);
  std::string who;
  if (!kind || !absl::WebSafeBase64Unescape(AsAbsl(topic), &who)) return std::nullopt;
  return Name{*kind, who};
}

void BanBook::Apply(const mqtt::Message& message) {
  const std::optional<Name> name = NameOf(message.topic());
  if (!name) return;
  changed_ = true;
  any_retained_ = any_retained_ || !message.payload().empty();
  const std::optional<auth::Ban> known = bans_.Get(name->kind, name->who);
  if (known && known->configured) return;
  if (message.payload().empty()) return;  // another node has moved the ban to the catalog
  if (!message.from_broker()) {
    log_.Log(LogLevel::kWarn, "ban.ignored",
             {{"banned", name->who}, {"why", "no node has set it; set it again if it is wanted"}});
    return;
  }
  if (const absl::Status status = bans_.Add(BanOf(*name, message)); !status.ok()) {
    log_.Log(LogLevel::kError, "ban.not_kept", {{"banned", name->who}, {"error", status}});
  }
}

void BanBook::Attach(Ports ports) {
  ports_ = std::move(ports);
  if (!imported_.empty()) WriteRetained(ports_.broker, std::exchange(imported_, {}));
}

void BanBook::Load(shard::RetainedStore* retained, TimeMs now, Convert convert) {
  std::vector<mqtt::MessagePtr> unmarked;
  for (const mqtt::MessagePtr& message : ReadBans(retained, now)) {
    if (message->from_broker()) {
      Apply(*message);
    } else {
      unmarked.push_back(message);
    }
  }
  imported_ = convert(unmarked, &log_);
  for (const mqtt::MessagePtr& message : imported_) {
    retained->Merge(message, now);
    Apply(*message);
  }
}

absl::Status BanBook::Set(const auth::Ban& ban) {
  RETURN_IF_ERROR(MoveToCatalog());
  return ports_.catalog->Set(ban, net::Clock::Wall());
}

absl::Status BanBook::Lift(const auth::Ban& ban) {
  RETURN_IF_ERROR(MoveToCatalog());
  return ports_.catalog->Lift(ban);
}

bool BanBook::Tick() {
  const absl::Status status = ports_.broker->serving() ? MoveToCatalog() : absl::OkStatus();
  if (!status.ok()) log_.Log(LogLevel::kError, "ban.not_saved", {{"error", status}});
  const bool changed = changed_.exchange(false);
  return ports_.catalog->TakeChanged() || changed;
}

absl::Status BanBook::MoveToCatalog() {
  const MutexLock lock(moving_);
  if (!any_retained_.exchange(false)) return absl::OkStatus();
  shard::RetainedStore* const retained = ports_.broker->retained();
  std::vector<std::pair<uint64_t, auth::Ban>> bans;
  std::vector<mqtt::MessagePtr> removals;
  for (const mqtt::MessagePtr& message : ReadBans(retained, ports_.broker->Now())) {
    const std::string_view topic = message->topic();
    const TimeMs written_at = message->received_at();  // the same on every node
    if (const std::optional<Name> name = NameOf(topic); name && message->from_broker()) {
      bans.emplace_back(StableHash(topic, static_cast<uint64_t>(written_at)) | 1,
                        BanOf(*name, *message));
    }
    removals.push_back(mqtt::Message::Make(
        {.topic = topic, .retain = true, .from_broker = true, .received_at = written_at + 1}));
  }
  if (removals.empty()) return absl::OkStatus();
  if (absl::Status status = ports_.catalog->Import(bans); !status.ok()) {
    any_retained_ = true;
    return status;
  }
  for (const mqtt::MessagePtr& removal : removals)
    retained->Merge(removal, ports_.broker->Now());
  WriteRetained(ports_.broker, std::move(removals));
  log_.Log(LogLevel::kInfo, "ban.moved_to_catalog", {{"bans", bans.size()}});
  return absl::OkStatus();
}

}  // namespace skein::admin

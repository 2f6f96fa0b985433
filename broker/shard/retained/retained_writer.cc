#include "broker/shard/retained/retained_writer.h"

#include <cstdint>

namespace skein::shard::retained {

mqtt::MessagePtr RetainedWriter::Write(const mqtt::MessagePtr& message, Gate* gate) {
  if (journal_.disk_full()) {
    Drop(*message, DropReason::kDiskFull);
    env_.stats.Hit(LimitHit::kReserveBytes);
    if (gate != nullptr) gate->refused = true;
    return {};
  }
  if (message->has_origin() && ExceedsTenantsQuota(*message)) {
    Drop(*message, DropReason::kRetainedFull);
    return {};
  }
  mqtt::MessagePtr stored = message;
  RetainedStore& store = *env_.ports.retained;
  const auto result = cluster_.clustered() ? store.PutLatest(&stored) : store.Put(stored);
  if (result == RetainedStore::PutResult::kFull) {
    Drop(*message, DropReason::kRetainedFull);
    env_.stats.Hit(LimitHit::kMaxRetained);
    LogRefusal(*message);
    return {};
  }
  if (tracing_.on()) [[unlikely]] {
    const char* const why = message->payload().empty() ? "what was retained is removed" : "";
    tracing_.NoteStep(trace::Step::kRetained, *message, {.why = why, .retain = true});
  }
  journal_.AppendRetained(stored);
  return stored;
}

bool RetainedWriter::ExceedsTenantsQuota(const mqtt::Message& message) {
  const auto [client_id, user_name] = message.origin();
  tenants::Seat* const seat = env_.tenants.OfClient(tenants::HolderOf(client_id, user_name));
  const uint64_t most = seat == nullptr ? 0 : seat->tenant->quota(tenants::Quota::kRetainedBytes);
  if (most == 0 || !env_.ports.retained->WouldExceed(message, most)) return false;
  env_.tenants.NoteHit(seat, tenants::Quota::kRetainedBytes, client_id);
  return true;
}

void RetainedWriter::Drop(const mqtt::Message& message, DropReason reason) {
  env_.stats.Drop(reason);
  if (!tracing_.on()) return;
  tracing_.NoteStep(trace::Step::kDropped, message,
                    {.why = DropText(reason), .retain = message.retain()});
}

// A publisher of MQTT 3.x or of QoS 0 is not told.
void RetainedWriter::LogRefusal(const mqtt::Message& message) {
  const mqtt::Origin origin = message.origin();
  if (!env_.ports.log->Enabled(LogLevel::kWarn) ||
      !env_.client_log.Admits(ClientLog::Kind::kPublish, {{}, origin.user_name, origin.client_id},
                              env_.now))
    return;
  env_.Log(
      LogLevel::kWarn, "retained.refused",
      {{"client_id", origin.client_id}, {"user", origin.user_name}, {"topic", message.topic()}});
}

}  // namespace skein::shard::retained

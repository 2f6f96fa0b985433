#include "cmd/skeinmq-bench/devices/population.h"

#include <algorithm>
#include <utility>

#include "cmd/skeinmq-bench/clock.h"

namespace skein::bench::devices {
namespace {

constexpr uint16_t kKindMask = 3;    // of Stamp::publisher; the other bits name the run
constexpr size_t kDeviceWindow = 8;  // unanswered messages; more are skipped
constexpr size_t kBackendWindow = 1000;
constexpr size_t kAuditedAtOnce = 500;
constexpr uint64_t kPatienceNanos = kNanosPerSecond;  // then a visit or an audit is left for later

Kind KindOf(const Stamp& stamp) {
  return static_cast<Kind>(stamp.publisher & kKindMask);
}

}  // namespace

Population::Population(const Options& options, TlsContext tls, Outcome& outcome)
    : options_(options),
      devices_(options.devices.count()),
      run_(static_cast<uint16_t>(std::random_device()() & ~kKindMask)),
      names_(options),
      outcome_(outcome),
      pool_(options, std::move(tls), *this),
      status_versions_(devices_),
      subscribed_workers_(options.devices.workers) {}

void Population::StartServices() {
  for (uint32_t number = 0; number < options_.devices.workers; ++number) {
    pool_.Start(Task::kWorker, number);
    backends_.push_back(&pool_.Start(Task::kBackend, number));
  }
}

uint64_t Population::ServicesNotReady() const {
  uint64_t count = subscribed_workers_.absent();
  for (const PooledClient* backend : backends_)
    count += backend->ready() ? 0 : 1;
  return count;
}

void Population::StartDevice(uint32_t device) {
  PooledClient& client = pool_.Start(Task::kDevice, device);
  if (!options_.devices.offline) connections_.push_back(&client);
}

void Population::SendTelemetry() {
  const uint32_t number = next_telemetry_++;
  PooledClient& client = *connections_[telemetry_.DeviceOf(number)];
  if (client.ready() && client.unanswered.size() < kDeviceWindow)
    return PublishTelemetry(client, number);
  ++outcome_.telemetry.skipped;
}

void Population::SendCommand() {
  const uint32_t number = next_command_++;
  const uint32_t device = commands_.DeviceOf(number);
  const bool has_session = !options_.devices.transient || online_.Has(device);
  for (size_t tried = 0; has_session && tried < backends_.size(); ++tried) {
    PooledClient& backend = *backends_[(number + tried) % backends_.size()];
    if (!backend.ready() || backend.unanswered.size() >= kBackendWindow) continue;
    commands_.Send(number);
    return pool_.Publish(
        backend,
        MessageOf(Kind::kCommand, number, names_.CommandTopic(device, device + number / devices_)));
  }
  ++outcome_.commands.skipped;
}

void Population::InterruptDevices() {
  for (PooledClient* client : connections_) {
    if (client->ready()) pool_.Interrupt(*client);
  }
}

void Population::ExpectRetained(Kind expected) {
  expected_ = expected;
  confirmed_ = Roll(devices_);
}

void Population::StartAudit() {
  audited_.clear();
  for (uint32_t seen = 0; seen < devices_ && audited_.size() < kAuditedAtOnce; ++seen) {
    if (!confirmed_.Has(next_audited_)) audited_.push_back(next_audited_);
    next_audited_ = (next_audited_ + 1) % devices_;
  }
  pool_.Start(Task::kAudit, audits_++);
}

Login Population::LoginOf(const PooledClient& client) {
  const DeviceOptions& devices = options_.devices;
  Login login{.username = devices.username,
              .password = options_.password,
              .keep_alive_s = options_.keep_alive};
  switch (client.task) {
    case Task::kDevice:
    case Task::kVisit:
    case Task::kRemoveDevice:
      login.client_id = names_.DeviceId(client.number);
      login.clean = devices.transient || client.task == Task::kRemoveDevice;
      break;
    case Task::kWorker:
    case Task::kRemoveWorker:
      login.client_id = names_.ServiceId("worker", client.number);
      login.clean = client.task == Task::kRemoveWorker;
      break;
    case Task::kBackend:
      login.client_id = names_.ServiceId("backend", client.number);
      break;
    case Task::kAudit:
      login.client_id = names_.ServiceId("auditor", 0);
      break;
  }
  if (!login.clean) login.session_expiry_s = devices.session_expiry;
  if (client.task == Task::kDevice && !devices.no_status) {
    login.will_topic = names_.StatusTopic(client.number);
    login.will = StampOf(Kind::kWill, client.number);
  }
  return login;
}

std::vector<std::string> Population::OnAccepted(PooledClient& client, bool session_present) {
  std::vector<std::string> filters;
  if (client.task == Task::kDevice) {
    if (enrolled_.Has(client.number)) ++outcome_.reconnects;
    if (options_.devices.transient || !CheckSession(subscribed_, client.number, session_present))
      filters = names_.DeviceFilters(client.number);
  } else if (client.task == Task::kVisit) {
    CheckSession(subscribed_, client.number, session_present);
    visited_.Set(client.number);
  } else if (client.task == Task::kWorker) {
    if (!CheckSession(subscribed_workers_, client.number, session_present))
      filters.push_back(names_.WorkerFilter());
  } else if (client.task == Task::kAudit) {
    for (const uint32_t device : audited_)
      filters.push_back(names_.StatusTopic(device));
  }
  return filters;
}

void Population::OnReady(PooledClient& client) {
  if (client.task == Task::kDevice) AnnounceDevice(client);
  if (client.task == Task::kWorker) subscribed_workers_.Set(client.number);
  if (client.task == Task::kRemoveDevice && !options_.devices.no_status) {
    Publication deletion =
        MessageOf(Kind::kStatus, client.number, names_.StatusTopic(client.number));
    deletion.payload_bytes = 0;
    pool_.Publish(client, std::move(deletion));
  }
  LeaveIfDone(client);
}

void Population::OnAnswered(PooledClient& client, const Stamp& stamp, bool accepted) {
  const Kind kind = KindOf(stamp);
  if (accepted && kind == Kind::kTelemetry) telemetry_.Acknowledge(stamp.sequence);
  if (accepted && kind == Kind::kCommand) commands_.Acknowledge(stamp.sequence);
  if (kind == Kind::kStatus && client.task == Task::kDevice) FinishAnnouncing(client);
  LeaveIfDone(client);
}

void Population::OnDelivery(PooledClient& client, const Delivery& delivery) {
  const Stamp& stamp = delivery.stamp;
  if (stamp.magic != Stamp::kMagic || (stamp.publisher & ~kKindMask) != run_) return;
  const Kind kind = KindOf(stamp);
  const bool at_device = client.task == Task::kDevice || client.task == Task::kVisit;
  if (kind == Kind::kTelemetry && client.task == Task::kWorker) {
    if (telemetry_.Arrive(stamp.sequence))
      outcome_.telemetry.latency.Record(NowNanos() - stamp.sent_ns);
  } else if (kind == Kind::kCommand && at_device &&
             commands_.DeviceOf(stamp.sequence) == client.number) {
    if (commands_.Arrive(stamp.sequence))
      outcome_.commands.latency.Record(NowNanos() - stamp.sent_ns);
  } else if ((kind == Kind::kStatus || kind == Kind::kWill) && client.task == Task::kAudit) {
    if (delivery.retain) CheckRetained(stamp);
  } else {
    ++outcome_.misdelivered;
  }
  LeaveIfDone(client);
}

void Population::OnInterrupted(PooledClient& client) {
  if (client.task != Task::kDevice) return;
  online_.Set(client.number, false);
  if (options_.devices.transient) commands_.Waive(client.number);
}

bool Population::CheckSession(Roll& subscribed, uint32_t number, bool session_present) {
  if (subscribed.Has(number) && !session_present) {
    ++outcome_.sessions_lost;
    subscribed.Set(number, false);
  }
  return subscribed.Has(number);
}

void Population::AnnounceDevice(PooledClient& client) {
  const uint32_t device = client.number;
  subscribed_.Set(device);
  const bool first_time = status_versions_[device]++ == 0;
  if (first_time && options_.devices.offline && options_.devices.telemetry_interval > 0)
    PublishTelemetry(client, device);
  if (options_.devices.no_status) return FinishAnnouncing(client);
  pool_.Publish(client, MessageOf(Kind::kStatus, device, names_.StatusTopic(device)));
}

void Population::FinishAnnouncing(PooledClient& client) {
  enrolled_.Set(client.number);
  if (!options_.devices.offline) online_.Set(client.number);
}

void Population::PublishTelemetry(PooledClient& client, uint32_t number) {
  telemetry_.Send(number);
  pool_.Publish(client, MessageOf(Kind::kTelemetry, number, names_.TelemetryTopic(client.number)));
}

void Population::CheckRetained(const Stamp& stamp) {
  const auto device = std::find(audited_.begin(), audited_.end(), stamp.sequence);
  if (device == audited_.end()) return;
  // An offline device cannot know whether its DISCONNECT arrived, so its will is right, too.
  const bool right = KindOf(stamp) == Kind::kWill
                         ? expected_ == Kind::kWill || options_.devices.offline
                         : expected_ == Kind::kStatus && stamp.sent_ns == status_versions_[*device];
  if (!right) return;
  confirmed_.Set(*device);
  audited_.erase(device);
}

void Population::LeaveIfDone(PooledClient& client) {
  const bool stays = client.task == Task::kWorker || client.task == Task::kBackend ||
                     (client.task == Task::kDevice && !options_.devices.offline);
  if (stays || !client.ready() || !client.unanswered.empty()) return;
  const bool expects_more = (client.task == Task::kVisit && commands_.HasMissing(client.number)) ||
                            (client.task == Task::kAudit && !audited_.empty());
  if (expects_more) return pool_.LeaveAfter(client, kPatienceNanos);
  pool_.Leave(client);
}

Stamp Population::StampOf(Kind kind, uint32_t number) const {
  return {.publisher = static_cast<uint16_t>(run_ | static_cast<uint16_t>(kind)),
          .sequence = number,
          .sent_ns = kind == Kind::kStatus ? status_versions_[number] : NowNanos()};
}

Publication Population::MessageOf(Kind kind, uint32_t number, std::string topic) const {
  return {.topic = std::move(topic),
          .stamp = StampOf(kind, number),
          .payload_bytes = std::max<uint32_t>(options_.size, kStampBytes),
          .retain = kind == Kind::kStatus};
}

}  // namespace skein::bench::devices

#include "cmd/skeinmq-bench/devices/client_pool.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cmd/skeinmq-bench/clock.h"

namespace skein::bench::devices {
namespace {

constexpr int kTurnMillis = 20;
constexpr uint64_t kScanNanos = kNanosPerSecond / 20;
constexpr uint64_t kWatchNanos = kNanosPerSecond / 2;  // between two looks at a connection
constexpr uint64_t kAnswerNanos = 60 * kNanosPerSecond;
constexpr uint8_t kMaxDoublings = 4;       // of a back-off of up to a second
constexpr uint16_t kSubscribeId = 65'535;  // no PUBLISH has it
constexpr uint8_t kFirstErrorCode = 0x80;

uint8_t ByteAt(std::string_view body, size_t at) {
  return at < body.size() ? static_cast<uint8_t>(body[at]) : 0;
}

std::string WithCode(const char* packet, uint8_t code) {
  return absl::StrCat(packet, " 0x", absl::Hex(code, absl::kZeroPad2));
}

bool AwaitsAnswer(const PooledClient& client) {
  return !client.ready() || client.pinged || client.in_flight > 0;
}

}  // namespace

ClientPool::ClientPool(const Options& options, TlsContext tls, PoolHandler& handler)
    : options_(options), handler_(handler), sockets_(options.version, std::move(tls), *this) {}

PooledClient& ClientPool::Start(Task task, uint32_t number) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(clients_.size()));
    clients_.emplace_back();
    timers_ns_.emplace_back();
  }
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  ++counts_[task];
  clients_[slot] = {.slot = slot, .number = number, .task = task};
  Connect(clients_[slot]);
  return clients_[slot];
}

void ClientPool::Publish(PooledClient& client, Publication message) {
  client.unanswered.push_back({std::move(message)});
  ++unanswered_;
  SendUnanswered(client);
}

void ClientPool::Leave(PooledClient& client) {
  Send(client, kDisconnectBytes);
  client.state = State::kLeaving;
}

void ClientPool::LeaveAfter(PooledClient& client, uint64_t nanos) {
  client.leaves_ns = NowNanos() + nanos;
}

void ClientPool::Interrupt(PooledClient& client) {
  sockets_.Close(client.slot);
  unanswered_ -=
      std::erase_if(client.unanswered, [](const auto& each) { return each.message.retain; });
  timers_ns_[client.slot] = NowNanos() + random_() % (kNanosPerSecond << client.failures);
  if (client.failures < kMaxDoublings) ++client.failures;
  if (std::exchange(client.state, State::kBackOff) == State::kReady) handler_.OnInterrupted(client);
}

void ClientPool::Stop(Task task) {
  for (PooledClient& client : clients_) {
    if (client.task != task || client.state == State::kFree) continue;
    Interrupt(client);
    Free(client);
  }
}

void ClientPool::Turn() {
  sockets_.Turn(kTurnMillis);
  const uint64_t now = NowNanos();
  if (now < next_scan_ns_) return;
  for (size_t slot = 0; slot < timers_ns_.size(); ++slot) {
    if (timers_ns_[slot] <= now) HandleTimer(clients_[slot], now);
  }
  next_scan_ns_ = NowNanos() + kScanNanos;
}

uint32_t ClientPool::Count(Task task) const {
  const auto found = counts_.find(task);
  return found == counts_.end() ? 0 : found->second;
}

void ClientPool::OnPacket(uint32_t slot, uint8_t type, std::string_view body) {
  PooledClient& client = clients_[slot];
  if (client.state == State::kLeaving) return;
  client.waits_since_ns = NowNanos();
  if (type == kConnack && client.state == State::kConnackWait) return HandleConnack(client, body);
  if (type == kSuback && client.state == State::kSubackWait) return HandleSuback(client, body);
  if (type == kPuback) return HandlePuback(client, body);
  if (type == kDisconnect) return OnBroken(slot, WithCode("DISCONNECT", ByteAt(body, 0)));
  if (type != kPingresp) return OnBroken(slot, WithCode("unexpected packet of type", type));
  client.pinged = false;
}

void ClientPool::OnPublish(uint32_t slot, const Delivery& delivery) {
  PooledClient& client = clients_[slot];
  if (client.state == State::kLeaving) return;
  if (delivery.qos > 0) {
    std::string puback;
    AppendAck(puback, kPuback, delivery.packet_id);
    Send(client, puback);
  }
  handler_.OnDelivery(client, delivery);
}

void ClientPool::OnBroken(uint32_t slot, const std::string& why) {
  PooledClient& client = clients_[slot];
  if (client.state == State::kLeaving) return Free(client);
  ++problems_[why];
  Interrupt(client);
}

void ClientPool::Connect(PooledClient& client) {
  const DeviceOptions& devices = options_.devices;
  const bool own_node = client.failures == 0 || (devices.same_node && client.task == Task::kDevice);
  const uint64_t place = own_node ? devices.generator_index + client.number : random_();
  const size_t nodes = options_.nodes.size();
  const Endpoint* const source =
      devices.sources.empty() ? nullptr : &devices.sources[place / nodes % devices.sources.size()];
  client.state = State::kConnackWait;
  client.pinged = false;
  client.in_flight = 0;
  client.leaves_ns = UINT64_MAX;
  client.waits_since_ns = NowNanos();
  timers_ns_[client.slot] = client.waits_since_ns + kWatchNanos;
  const absl::Status opened = sockets_.Open(client.slot, options_.nodes[place % nodes], source);
  if (!opened.ok()) return OnBroken(client.slot, std::string(opened.message()));
  Send(client, EncodeConnect(options_.version, handler_.LoginOf(client)));
}

void ClientPool::HandleConnack(PooledClient& client, std::string_view body) {
  const std::optional<Connack> connack = DecodeConnack(options_.version, body);
  if (!connack) return OnBroken(client.slot, "malformed CONNACK");
  if (connack->reason != 0) return OnBroken(client.slot, WithCode("CONNACK", connack->reason));
  client.receive_maximum = connack->receive_maximum;
  client.keep_alive_s =
      connack->server_keep_alive_s > 0 ? connack->server_keep_alive_s : options_.keep_alive;
  const std::vector<std::string> filters = handler_.OnAccepted(client, connack->session_present);
  if (filters.empty()) return BecomeReady(client);
  client.state = State::kSubackWait;
  client.filters = static_cast<uint16_t>(filters.size());
  Send(client, EncodeSubscribe(options_.version, kSubscribeId, filters, 1));
}

void ClientPool::HandleSuback(PooledClient& client, std::string_view body) {
  const std::optional<Suback> suback = DecodeSuback(options_.version, body, client.filters);
  if (!suback) return OnBroken(client.slot, "malformed SUBACK");
  if (suback->code != 1) return OnBroken(client.slot, WithCode("SUBACK", suback->code));
  BecomeReady(client);
}

void ClientPool::HandlePuback(PooledClient& client, std::string_view body) {
  const int packet_id = ByteAt(body, 0) << 8 | ByteAt(body, 1);
  const auto end = client.unanswered.begin() + client.in_flight;
  const auto found = std::find_if(client.unanswered.begin(), end,
                                  [&](const auto& each) { return each.packet_id == packet_id; });
  if (found == end) return OnBroken(client.slot, "PUBACK of no message");
  const uint8_t code = ByteAt(body, 2);
  const bool refused = code >= kFirstErrorCode;
  if (refused && found->message.retain)
    return OnBroken(client.slot, WithCode("retained PUBACK", code));
  const Stamp stamp = found->message.stamp;
  client.unanswered.erase(found);
  --client.in_flight;
  --unanswered_;
  client.failures = 0;
  SendUnanswered(client);
  if (refused) ++problems_[WithCode("PUBACK", code)];
  handler_.OnAnswered(client, stamp, !refused);
}

void ClientPool::HandleTimer(PooledClient& client, uint64_t now) {
  if (client.state == State::kBackOff) return Connect(client);
  timers_ns_[client.slot] = now + kWatchNanos;
  if (AwaitsAnswer(client) && now > client.waits_since_ns + kAnswerNanos)
    return OnBroken(client.slot, "no answer for a minute");
  if (!client.ready()) return;
  if (now >= client.leaves_ns) return Leave(client);
  if (client.keep_alive_s > 0 &&
      now + kWatchNanos >= client.sent_ns + client.keep_alive_s * kNanosPerSecond) {
    Send(client, kPingreqBytes);
    client.pinged = true;
  }
}

void ClientPool::BecomeReady(PooledClient& client) {
  client.state = State::kReady;
  SendUnanswered(client);
  handler_.OnReady(client);
  if (client.unanswered.empty()) client.failures = 0;
}

void ClientPool::SendUnanswered(PooledClient& client) {
  const size_t allowed = std::min<size_t>(client.unanswered.size(), client.receive_maximum);
  for (; client.in_flight < allowed; ++client.in_flight) {
    auto& [message, packet_id] = client.unanswered[client.in_flight];
    const bool dup = packet_id != 0;
    if (!dup) packet_id = client.last_packet_id = client.last_packet_id % (kSubscribeId - 1) + 1;
    Send(client, EncodePublish(options_.version, message, packet_id, dup));
  }
}

void ClientPool::Send(PooledClient& client, std::string_view bytes) {
  client.sent_ns = NowNanos();
  if (!AwaitsAnswer(client)) client.waits_since_ns = client.sent_ns;
  sockets_.Send(client.slot, bytes);
}

void ClientPool::Free(PooledClient& client) {
  sockets_.Close(client.slot);
  client.state = State::kFree;
  unanswered_ -= client.unanswered.size();
  timers_ns_[client.slot] = UINT64_MAX;
  free_slots_.push_back(client.slot);
  --counts_[client.task];
}

}  // namespace skein::bench::devices

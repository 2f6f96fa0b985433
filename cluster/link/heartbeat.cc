#include "cluster/link/heartbeat.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "cluster/link/hello.h"

namespace skein::cluster {

Heartbeat::Heartbeat(const PeerNetOptions* options, PeerTable* table, shard::NodeNumber node,
                     const v1::Hello& hello)
    : options_(*options),
      table_(*table),
      node_(node),
      timed_(hello.timed_publishes() && options->clock_micros != nullptr) {
  table_.ahead_micros(node_) = kNotTimed;
  table_.most_ahead_micros(node_) = kNotTimed;
}

int64_t Heartbeat::Micros() const {
  if (options_.clock_micros) return options_.clock_micros();
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

bool Heartbeat::Write(v1::Frame* frame) {
  const TimeMs now = options_.clock();
  const bool due = !pinging_ && now - sent_at_ >= PeerLink::kPingMs;
  std::vector<shard::NodeNumber> hears = table_.Heard(now);
  if (!due && pong_ == 0 && table_.state_version() <= version_ && hears == hears_) return false;
  v1::Ping& ping = *frame->mutable_ping();
  ping.Clear();
  table_.FillPing(version_, now, &ping);
  version_ = std::max(version_, ping.version());
  ping.mutable_hears()->Add(hears.begin(), hears.end());
  hears_ = std::move(hears);
  *ping.mutable_versions() = ToWire(options_.versions());
  ping.set_pong(std::exchange(pong_, 0));
  ping.set_ping(due ? ++ping_ : 0);
  if (due) {
    sent_at_micros_ = Micros();
    sent_at_ = now;
    pinging_ = true;
  }
  if (timed_) ping.set_clock_micros(Micros());
  return true;
}

void Heartbeat::Read(v1::Ping* ping) {
  const bool answer = pinging_ && ping->pong() == ping_;
  // Before the link shows the answer: that renews a lease, unless this state has ended it.
  if (!ping->state().empty() && options_.on_state)
    options_.on_state(std::move(*ping->mutable_state()));
  const bool news = table_.OnPing(node_, *ping, answer ? std::optional(sent_at_) : std::nullopt);
  if (news && options_.on_links) options_.on_links();
  version_ = std::max(version_, ping->version());
  if (ping->ping() != 0) pong_ = ping->ping();
  if (!answer) return;
  pinging_ = false;
  const int64_t micros = Micros();
  table_.NoteRoundTrip(node_, static_cast<uint64_t>(micros - sent_at_micros_));
  if (!timed_) return;
  table_.ahead_micros(node_) = offset_.Add(sent_at_micros_, ping->clock_micros(), micros);
  table_.most_ahead_micros(node_) = offset_.most_ahead();
  table_.UpdateClockLead();
}

}  // namespace skein::cluster

#include "broker/connectors/bridge.h"

#include <algorithm>
#include <utility>

namespace skein::connectors {
namespace {

constexpr std::string_view kRemoteNote = "remote/";
// A connection that has lasted so long is no failed attempt.
constexpr TimeMs kSteadyMs = 1'000;

std::string NoteOf(const mqtt::SubscribeEntry& entry) {
  return std::string(kRemoteNote).append(entry.filter);
}

// An acknowledgement comes from the source of one flow, or from the destination of the other.
void RouteAck(const mqtt::Ack& ack, Flow* from_there, Flow* to_there) {
  ack.type == mqtt::PacketType::kPubrel ? from_there->OnPubrel(ack.packet_id)
                                        : to_there->OnAnswer(ack);
}

}  // namespace

Bridge::Bridge(const Spec& spec, LocalSessions* local, std::unique_ptr<Link> link)
    : spec_(spec),
      local_(*local),
      link_(std::move(link)),
      routes_(spec),
      remote_([this](const mqtt::Publish& packet) { OnRemotePublish(packet); },
              [this](const mqtt::Ack& ack) { RouteAck(ack, &in_, &out_); }, kMaxHeldBytes),
      out_(spec, /*inbound=*/false, &remote_, local, &routes_),
      in_(spec, /*inbound=*/true, &remote_, local, &routes_),
      as_bridge_(spec.v5 || spec.try_private) {}

void Bridge::OnDelivery(Delivery delivery) {
  if (!delivery.inbound) return out_.OnPublish(std::move(delivery));
  // A dead letter that the remote broker is done with.
  const auto done = [this, id = delivery.packet_id] {
    local_.queue().Acknowledge(mqtt::PacketType::kPuback, id);
  };
  absl::StatusOr<mqtt::MessagePtr> mapped = routes_.Map(delivery);
  if (mapped.ok() && !*mapped) return done();
  local_.Publish(delivery, std::move(mapped), done);
}

void Bridge::OnAck(const mqtt::Ack& ack) {
  RouteAck(ack, &out_, &in_);
}

void Bridge::OnRemotePublish(const mqtt::Publish& packet) {
  if (phase_ == Phase::kConnecting) Subscribe();  // it has come together with CONNACK
  in_.OnPublish({mqtt::Message::Make(InitOf(packet, now_, &scratch_)), packet.packet_id, packet.dup,
                 packet.packet_id, /*inbound=*/true});
}

void Bridge::Connect() {
  mqtt::Connect packet{
      .version = spec_.v5 ? mqtt::ProtocolVersion::k5 : mqtt::ProtocolVersion::k311,
      .clean_start = spec_.clean_session,
      .bridge = as_bridge_,
      .keep_alive = spec_.keep_alive,
      .client_id = spec_.client_id};
  if (!spec_.username.empty()) packet.user_name = spec_.username;
  if (!spec_.password.empty()) packet.password = spec_.password;
  packet.properties.session_expiry_interval = spec_.clean_session ? 0 : UINT32_MAX;
  packet.properties.Mark(mqtt::PropertyId::kSessionExpiryInterval);
  packet.properties.receive_maximum = spec_.window;
  packet.properties.Mark(mqtt::PropertyId::kReceiveMaximum);
  remote_.Connect(packet, now_);
  link_->Open();
  phase_ = Phase::kConnecting;
}

std::set<std::string> Bridge::RemoteNotes() const {
  std::set<std::string> notes = local_.notes();
  std::erase_if(notes, [](const std::string& note) { return !note.starts_with(kRemoteNote); });
  return notes;
}

std::set<std::string> Bridge::StaleNotes() const {
  std::set<std::string> stale = RemoteNotes();
  for (const mqtt::SubscribeEntry& entry : routes_.Subscriptions(/*inbound=*/true))
    stale.erase(NoteOf(entry));
  return stale;
}

// Also when the session is present: it may be a new one, whose first CONNACK was lost.
void Bridge::Subscribe() {
  phase_ = Phase::kSubscribing;
  if (!remote_.terms().session_present && !RemoteNotes().empty()) in_.ReleaseAll();
  routes_.OnSubscribing(remote_.terms().session_present);
  for (const mqtt::SubscribeEntry& entry : routes_.Subscriptions(/*inbound=*/true)) {
    local_.SetNote(NoteOf(entry), true);
    remote_.Subscribe(entry);
  }
  for (const std::string& note : StaleNotes()) {
    if (remote_.terms().session_present) remote_.Unsubscribe(note.substr(kRemoteNote.size()));
  }
  local_.Fence();
}

void Bridge::Advance() {
  if (phase_ == Phase::kConnecting && remote_.connected()) Subscribe();
  if (phase_ == Phase::kSubscribing && remote_.settled() && local_.settled()) {
    for (const std::string& note : StaleNotes())
      local_.SetNote(note, false);
    phase_ = Phase::kFlowing;
    flowing_since_ = now_;
  }
  if (phase_ != Phase::kFlowing || out_.stuck()) return;
  trouble_ = {};
  if (now_ - flowing_since_ >= kSteadyMs) backoff_.Reset();
}

bool Bridge::Run(TimeMs now, bool sending) {
  now_ = now;
  if (phase_ == Phase::kClosed) {
    if (!sending || in_.busy() || !backoff_.Over(now)) return false;
    Connect();
  }
  const bool room = std::max(in_.bytes(), remote_.output().size()) < kMaxHeldBytes;
  const bool unread = link_->Read(&remote_, now, room);
  remote_.Tick(now);
  if (!remote_.failure().ok()) {
    OnFailure();
    return false;
  }
  Advance();
  link_->Write(&remote_);  // makes room
  const bool more_in = in_.Send(now, sending && now >= local_.receives_from());
  const bool more_out = phase_ == Phase::kFlowing && out_.Send(now, sending);
  link_->Write(&remote_);
  if (!sending && !busy()) Close();
  return unread || more_in || more_out;
}

void Bridge::OnFailure() {
  trouble_ = remote_.failure();
  if (remote_.refusal() == mqtt::ReasonCode::kUnsupportedProtocolVersion) {
    if (spec_.v5) {
      trouble_.why += "; try version: 3.1.1";
    } else if (routes_.NeedsNoLocal()) {
      trouble_.why += "; this broker knows no bridges, so no topic may go both ways";
    } else {
      as_bridge_ = false;
    }
  }
  const uint64_t dead = local_.tally().Of(Outcome::kDead);
  Close();
  if (local_.tally().Of(Outcome::kDead) != dead) backoff_.Reset();  // the cause is out of the way
  backoff_.Fail(now_);
}

void Bridge::Close() {
  remote_.Disconnect();
  link_->Write(&remote_);
  link_->Close();
  phase_ = Phase::kClosed;
  out_.OnDestinationLost(remote_.refusal());
  in_.OnSourceLost();
}

bool Bridge::Skip() {
  if (trouble_.ok()) return false;
  if (phase_ != Phase::kClosed) Close();
  backoff_.Reset();
  return out_.Skip();
}

bool Bridge::busy() const {
  return in_.busy() || (phase_ == Phase::kFlowing &&
                        (out_.busy() || out_.in_handshakes() || in_.in_handshakes()));
}

Worker::Standing Bridge::Look(TimeMs /*now*/) const {
  return {trouble_, phase_ != Phase::kFlowing, busy(), std::min(out_.oldest(), in_.oldest())};
}

}  // namespace skein::connectors

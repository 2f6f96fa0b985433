#include "broker/connectors/bridge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::connectors {
namespace {

constexpr std::string_view kRemoteNote = "remote/";
// The remote broker has accepted this bridge before.
constexpr const char* kConnectedNote = "connected";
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
      subscriptions_(&remote_, spec.timeout_ms, &notices_),
      retained_(spec, local, &remote_, &routes_, &subscriptions_, &notices_),
      answer_deadline_(&remote_, spec.timeout_ms),
      pubcomp_deadline_(&remote_, spec.timeout_ms),
      pubrel_deadline_(&remote_, spec.timeout_ms),
      as_bridge_(spec.try_private) {}

void Bridge::OnDelivery(Delivery delivery) {
  retained_.Start();
  if (!delivery.inbound) {
    if (delivery.replayed) delivery.message = local_.replay_guard().ForRemoteBroker(delivery);
    retained_.OnOutgoing(delivery);
    return out_.OnPublish(std::move(delivery));
  }
  // A dead letter that the remote broker is done with.
  ++replays_under_way_;
  const auto done = [this, id = delivery.packet_id] {
    --replays_under_way_;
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
  mqtt::MessagePtr message = mqtt::Message::Make(InitOf(packet, now_, &scratch_));
  retained_.OnIncoming(*message, now_);
  in_.OnPublish(
      {std::move(message), packet.packet_id, packet.dup, packet.packet_id, /*inbound=*/true});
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
  decided_before_ = out_.decided();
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

void Bridge::NoteRemoteSession() {
  const Client::Terms& terms = remote_.terms();
  const bool had_session = local_.notes().contains(kConnectedNote) || !RemoteNotes().empty();
  local_.SetNote(kConnectedNote, true);
  if (!spec_.clean_session && terms.session_expiry < told_expiry_) {
    told_expiry_ = terms.session_expiry;
    notices_.push_back({Notice::Kind::kSessionShortened,
                        absl::StrCat("the remote broker keeps the session for ", told_expiry_,
                                     " s only; a longer outage loses incoming messages")});
  }
  if (terms.session_present) return;
  routes_.ForgetRetained();  // it may have lost those, too
  if (!RemoteNotes().empty()) in_.ReleaseAll();
  if (!had_session) return;
  // Without a session each reconnect looks like a loss, and a copy might overload it again.
  if (!spec_.clean_session || !out_.overloaded()) retained_.OnRemoteMayLack();
  if (spec_.clean_session) return;
  notices_.push_back({Notice::Kind::kSessionLost,
                      "the remote broker has lost the bridge's session, with the messages that "
                      "waited there; turn on its persistence, or set `clean_session: true`"});
}

void Bridge::Subscribe() {
  phase_ = Phase::kSubscribing;
  NoteRemoteSession();
  out_.OnDestinationConnected();
  for (const std::string& note : StaleNotes()) {
    unsubscribing_ = true;
    if (remote_.terms().session_present) remote_.Unsubscribe(note.substr(kRemoteNote.size()));
  }
  std::set<std::string_view> known;
  for (const mqtt::SubscribeEntry& entry : routes_.Subscriptions(/*inbound=*/true)) {
    if (local_.notes().contains(NoteOf(entry))) known.insert(entry.filter);
    local_.SetNote(NoteOf(entry), true);
  }
  retained_.Subscribe(known, out_, now_);
  local_.Fence();
}

void Bridge::Advance() {
  if (phase_ == Phase::kConnecting && remote_.connected()) Subscribe();
  if (phase_ == Phase::kConnecting) return;
  subscriptions_.Run(now_);
  if (phase_ == Phase::kSubscribing && subscriptions_.settled() && local_.settled()) {
    phase_ = Phase::kFlowing;
    flowing_since_ = now_;
  }
  if (phase_ != Phase::kFlowing) return;
  if (remote_.settled() && std::exchange(unsubscribing_, false)) {
    for (const std::string& note : StaleNotes())
      local_.SetNote(note, false);
  }
  retained_.Run(out_, in_, now_);
  if (out_.stuck()) return;
  trouble_ = {};
  if (now_ - flowing_since_ >= kSteadyMs) backoff_.Reset();
}

void Bridge::CheckDeadlines() {
  const char* missing = nullptr;
  if (pubrel_deadline_.Passed(in_.AwaitedPubrel(), now_)) missing = "PUBREC";
  if (pubcomp_deadline_.Passed(out_.AwaitedPubcomp(), now_)) missing = "PUBREL";
  if (answer_deadline_.Passed(out_.AwaitedAnswer(), now_)) {
    missing = "PUBLISH";
    out_.OnOverload();
  }
  if (missing == nullptr) return;
  remote_.Fail({Verdict::kLater, absl::StrCat("the remote broker answers PINGREQ, but not ",
                                              missing, " within `timeout`")});
}

bool Bridge::Run(TimeMs now, bool sending) {
  now_ = now;
  retained_.Start();
  if (phase_ == Phase::kClosed) {
    if (!sending || in_.busy() || !backoff_.Over(now)) return false;
    Connect();
  }
  const bool room = std::max(in_.bytes(), remote_.output().size()) < kMaxHeldBytes;
  const bool unread = link_->Read(&remote_, now, room);
  remote_.Tick(now);
  if (phase_ == Phase::kFlowing && remote_.connected()) CheckDeadlines();
  if (!remote_.failure().ok()) {
    OnFailure();
    return false;
  }
  Advance();
  link_->Write(&remote_);  // makes room
  // Replays use the other connection, so a newer message could overtake them.
  const bool more_in =
      in_.Send(now, sending && replays_under_way_ == 0 && now >= local_.receives_from());
  const bool more_out = phase_ == Phase::kFlowing && out_.Send(now, sending);
  link_->Write(&remote_);
  if (!sending && !busy()) Close();
  return unread || more_in || more_out;
}

void Bridge::OnFailure() {
  trouble_ = remote_.failure();
  if (phase_ == Phase::kConnecting) AdaptConnect();
  const bool flowed = phase_ == Phase::kFlowing;
  Close();
  if (flowed && out_.overloaded() && out_.decided() != decided_before_) {
    notices_.push_back({Notice::Kind::kRateLowered,
                        absl::StrCat("the remote broker is overloaded, so the bridge sends ",
                                     out_.rate(), " messages a second for a while; if it has a ",
                                     "rate limit, set `max_rate`")});
  }
  if (flowed && !out_.overloaded() && out_.MayHaveLostRetained()) retained_.OnChangeMayBeLost();
  if (flowed && out_.takes_nothing())
    trouble_ = {Verdict::kBadTarget, "the remote broker takes no message: " + trouble_.why};
  if (out_.decided() != decided_before_ || out_.moved_on()) backoff_.Reset();
  backoff_.Fail(now_);
}

// Some brokers refuse a CONNECT that says it is a bridge's.
void Bridge::AdaptConnect() {
  using mqtt::ReasonCode;
  const ReasonCode reason = remote_.refusal();
  if (reason == ReasonCode::kUnsupportedProtocolVersion) {
    if (spec_.v5) {
      trouble_.why += "; try version: 3.1.1";
    } else if (routes_.NeedsNoLocal()) {
      trouble_.why += "; this broker knows no bridges, so no topic may go both ways";
    } else {
      as_bridge_ = false;
    }
  }
  // These reasons do not name the user property, so attempts with and without it alternate.
  if (spec_.v5 && spec_.try_private && reason >= ReasonCode::kUnspecifiedError &&
      reason <= ReasonCode::kImplementationSpecificError)
    as_bridge_ = !as_bridge_;
}

void Bridge::Close() {
  remote_.Disconnect();
  link_->Write(&remote_);
  link_->Close();
  const bool was_connected = std::exchange(phase_, Phase::kClosed) != Phase::kConnecting;
  out_.OnDestinationLost(was_connected ? remote_.refusal() : mqtt::ReasonCode::kSuccess);
  in_.OnSourceLost();
  subscriptions_.OnConnectionLost();
  for (AnswerDeadline* deadline : {&answer_deadline_, &pubcomp_deadline_, &pubrel_deadline_})
    deadline->Reset();
}

bool Bridge::Skip() {
  if (trouble_.ok() && out_.refusal().ok() && !answer_deadline_.Late(now_)) return false;
  if (phase_ != Phase::kClosed) Close();
  backoff_.Reset();
  return out_.Skip();
}

// By a new connection, which subscribes anew.
bool Bridge::CopyRetained() {
  if (!retained_.CopyAll()) return false;
  if (phase_ != Phase::kClosed) Close();
  backoff_.Reset();
  return true;
}

bool Bridge::busy() const {
  return in_.busy() || (phase_ == Phase::kFlowing &&
                        (out_.busy() || out_.in_handshakes() || in_.in_handshakes()));
}

Result Bridge::Trouble(TimeMs now) const {
  if (phase_ == Phase::kFlowing && !out_.refusal().ok()) return out_.refusal();
  if (!trouble_.ok()) return trouble_;
  if (answer_deadline_.Late(now) || pubcomp_deadline_.Late(now))
    return {Verdict::kLater, "the remote broker does not answer"};
  return subscriptions_.trouble();
}

Worker::Standing Bridge::Look(TimeMs now) const {
  return {Trouble(now), phase_ != Phase::kFlowing, busy(), std::min(out_.oldest(), in_.oldest())};
}

}  // namespace skein::connectors

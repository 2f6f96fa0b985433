#include "broker/connectors/dead_letters.h"

#include <sstream>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/mqtt/utf8.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {

std::optional<DeadLetter> DeadLetter::Open(const mqtt::Message& letter) {
  mqtt::Message::Init init = letter.ToInit();
  std::string_view key, reason, receipt;
  for (std::string_view* value : {&init.topic, &reason, &receipt}) {
    if (!mqtt::NextUserProperty(&init.properties, &key, value)) return std::nullopt;
  }
  DeadLetter opened{{}, std::string(reason)};
  Delivery& delivery = opened.delivery;
  std::istringstream in{std::string(receipt)};
  if (!(in >> init.received_at >> delivery.sequence >> delivery.inbound >> init.retain >>
        init.expiry_seconds))
    return std::nullopt;
  in >> delivery.id_salt >> init.client_hash;  // older letters lack them
  const mqtt::Origin origin =
      receipt.ends_with(session::kOriginMark) ? mqtt::TakeOrigin(&init.properties) : mqtt::Origin();
  delivery.message = mqtt::Message::Make(init, origin);
  delivery.replayed = true;
  return opened;
}

void DeadLetters::Add(const Delivery& delivery, std::string_view reason,
                      std::function<void()> kept) {
  constexpr size_t kLongestReason = 512;
  const mqtt::Message& message = *delivery.message;
  if (is_erased_(message.topic(), message.received_at())) {
    tally_.Add(Outcome::kDropped);
    return dropped_.push_back(std::move(kept));
  }
  std::string text(reason.substr(0, kLongestReason));
  if (!mqtt::IsUtf8(text)) text = absl::CHexEscape(text);
  std::string properties;
  mqtt::AppendUserProperty("topic", message.topic(), &properties);
  mqtt::AppendUserProperty("reason", text, &properties);
  std::string receipt = absl::StrCat(
      message.received_at(), " ", delivery.sequence, " ", delivery.inbound, " ", message.retain(),
      " ", message.expiry_seconds(), " ", delivery.id_salt, " ", message.client_hash());
  if (message.has_origin()) receipt += session::kOriginMark;
  mqtt::AppendUserProperty("receipt", receipt, &properties);
  mqtt::AppendOrigin(message.origin(), &properties);
  tally_.Add(Outcome::kDead);
  if (!delivery.replayed && !delivery.inbound) counts_.Add(message, text);
  Keep({topic_, properties.append(message.properties()), message.payload(), Qos::kAtLeastOnce},
       std::move(kept));
}

void DeadLetters::Keep(const mqtt::Message::Init& letter, std::function<void()> kept) {
  session_.Publish(
      mqtt::Message::Make(letter), [this, kept = std::move(kept)](mqtt::ReasonCode reason) {
        if (reason == mqtt::ReasonCode::kSuccess) return kept();
        session_.Fail({Verdict::kBadTarget, "a dead letter cannot be kept: " +
                                                std::string(mqtt::ReasonCodeName(reason))});
      });
}

void DeadLetters::OnLetter(Delivery letter) {
  Held& held = first_.emplace_back(Held{std::move(letter)});
  if (const std::optional<DeadLetter> opened = DeadLetter::Open(*held.letter.message)) {
    held.topic = opened->delivery.message->topic();
    held.received_at = opened->delivery.message->received_at();
  }
  if (IsChosen(held.letter.sequence)) {
    DropOne(held.letter.sequence);
  } else if (is_erased_(held.topic, held.received_at)) {
    RemoveErased();
  }
  Run();
}

void DeadLetters::FinishDropped() {
  for (const std::function<void()>& kept : std::exchange(dropped_, {}))
    kept();
}

void DeadLetters::RemoveErased() {
  RemoveIf([this](const Held& held) { return is_erased_(held.topic, held.received_at); });
}

// A repeated order adds no second copy.
void DeadLetters::ReplayOne(uint64_t sequence, const mqtt::Message& letter,
                            std::function<void()> done) {
  if (IsChosen(sequence)) return done();
  ++moving_;
  KeepInQueue(letter, [this, sequence, done = std::move(done)] {
    --moving_;
    DropOne(sequence);
    done();
  });
}

void DeadLetters::DropOne(uint64_t sequence) {
  if (!IsChosen(sequence)) chosen_.push_back(sequence);
  if (chosen_.size() > kWindow) chosen_.pop_front();
  RemoveIf([sequence](const Held& held) { return held.letter.sequence == sequence; });
}

void DeadLetters::KeepInQueue(const mqtt::Message& letter, std::function<void()> kept) {
  mqtt::Message::Init copy = letter.ToInit();
  copy.topic = replay_topic_;
  Keep(copy, std::move(kept));
}

void DeadLetters::RemoveIf(const std::function<bool(const Held&)>& unwanted) {
  std::erase_if(first_, [&](const Held& held) {
    if (!unwanted(held)) return false;
    session_.Acknowledge(mqtt::PacketType::kPuback, held.letter.packet_id);
    if (left_ > 0) --left_;
    return true;
  });
}

void DeadLetters::Begin(uint64_t count, bool replay) {
  left_ = count;
  replay_ = replay;
  Run();
}

void DeadLetters::Run() {
  for (; left_ > 0 && !first_.empty(); --left_, first_.pop_front()) {
    ++moving_;
    const auto remove = [this, id = first_.front().letter.packet_id] {
      --moving_;
      session_.Acknowledge(mqtt::PacketType::kPuback, id);
    };
    replay_ ? KeepInQueue(*first_.front().letter.message, remove) : remove();
  }
}

}  // namespace skein::connectors

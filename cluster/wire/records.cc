#include "cluster/wire/records.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/wire/content.h"
#include "cluster/wire/copy_records.h"
#include "cluster/wire/job_records.h"
#include "cluster/wire/letters.h"
#include "cluster/wire/record_bytes.h"
#include "cluster/wire/record_flags.h"
#include "cluster/wire/stream_records.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {
namespace {

using shard::Decoded;
using shard::ForwardedPublish;
using shard::Mail;
using wire::Kind;
using wire::Reader;
using wire::Writer;

static_assert(sizeof(PayloadId) == 36, "a digest and a size");

// A smaller message costs less than to look for it.
constexpr size_t kWorthSharing = 1'024;

uint16_t Flag(bool set, uint16_t bit) {
  return set ? bit : uint16_t{0};
}

uint16_t FlagsOf(const mqtt::Message& message) {
  return static_cast<uint16_t>(
      static_cast<uint16_t>(message.qos()) | Flag(message.retain(), kRetain) |
      Flag(message.from_broker(), kFromBroker) | Flag(HasExtras(message), kHasProperties) |
      Flag(message.has_expiry(), kHasExpiry));
}

uint16_t FlagsOf(const ForwardedPublish& publish) {
  return static_cast<uint16_t>(
      FlagsOf(*publish.message) | Flag(publish.scope.transient, kTransient) |
      Flag(publish.dedup.repeated, kRepeated) | Flag(publish.token != shard::kNoToken, kHasToken) |
      Flag(publish.dedup.id != 0, kHasDedupId) |
      Flag(!publish.scope.partitions.empty(), kHasPartitions) |
      Flag(!publish.scope.resumed.empty(), kHasResumed) |
      Flag(!publish.groups.empty(), kHasGroups) | Flag(publish.retained_at != 0, kRetained));
}

// All of a message but its flags and its payload.
[[gnu::always_inline]] inline void PutHead(const mqtt::Message& message, TimeMs now,
                                           Writer* writer) {
  writer->Put(AgeOf(message.received_at(), now));
  writer->Put(message.publisher_and_serial());
  writer->Put(message.client_hash());
  if (message.has_expiry()) writer->Put(message.expiry_seconds());
  if (HasExtras(message)) {
    writer->Put(static_cast<uint32_t>(message.properties().size()) |
                (message.has_origin() ? kOriginFollows : 0) |
                (message.has_identity() ? kIdentityFollows : 0));
    writer->PutBytes(message.properties());
    if (message.has_identity()) writer->Put(message.identity());
    if (message.has_origin()) {
      writer->PutText(message.origin().client_id);
      writer->PutText(message.origin().user_name);
    }
  }
  writer->PutText(message.topic());
}

// A message that others follow in its record.
void PutSized(const mqtt::Message& message, TimeMs now, Writer* writer) {
  writer->Put(FlagsOf(message));
  writer->Put(static_cast<uint32_t>(message.payload().size()));
  PutHead(message, now, writer);
  writer->PutBytes(message.payload());
}

struct RecordEncoder {
  std::string* const out;
  const ShardId to;
  const TimeMs now;
  shard::SharedMessages* const shared;
  Mail* const mail;
  const int64_t ahead_micros;

  void operator()(const ForwardedPublish& publish) const {
    const mqtt::Message& message = *publish.message;
    uint16_t flags = FlagsOf(publish);
    size_t age = 0;
    if (shared != nullptr && message.payload().size() >= kWorthSharing) {
      age = shared->Find(publish.message);
      if (age == 0) shared->Add(publish.message);
      flags |= age == 0 ? kShared : kAgain;
    }
    const bool timed = message.timed() && ahead_micros != kNotTimed;
    Writer writer(out, timed ? Kind::kTimedPublish : Kind::kPublish, to);
    if (timed) [[unlikely]]
      writer.Put(message.received_micros() + ahead_micros);
    writer.Put(flags);
    if ((flags & kHasToken) != 0) writer.Put(publish.token);
    if ((flags & kHasDedupId) != 0) writer.Put(publish.dedup.id);
    if ((flags & kHasPartitions) != 0) writer.PutSet(publish.scope.partitions);
    if ((flags & kHasResumed) != 0) writer.PutSet(publish.scope.resumed);
    if ((flags & kHasGroups) != 0) {
      writer.Put(static_cast<uint32_t>(publish.groups.size()));
      for (const std::string& group : publish.groups)
        writer.PutText(group);
      PutTrail(publish, &writer);
    }
    if ((flags & kRetained) != 0) writer.Put(publish.retained_at);
    if (age > 0) return writer.Put(static_cast<uint8_t>(age));
    PutHead(message, now, &writer);
    writer.PutBytes(message.payload());
  }
  void operator()(const shard::JobNotice& notice) const {
    Writer writer(out, Kind::kJobNotice, to);
    writer.Put(notice.kind);
    writer.Put(static_cast<uint8_t>(notice.only_suspects));
    writer.Put(notice.hold_back);
    writer.PutText(notice.group);
  }
  void operator()(const shard::JobRequest& request) const {
    Writer writer(out, Kind::kJobRequest, to);
    writer.Put(request.jobs);
    writer.Put(request.suspects);
    writer.PutText(request.group);
  }
  void operator()(const shard::GroupOffer& offer) const {
    Writer writer(out, Kind::kGroupOffer, to);
    writer.Put(offer.kind);
    writer.Put(
        static_cast<uint8_t>((offer.paced ? kPacedOffer : 0) | (offer.stored ? kStoredOffer : 0)));
    writer.Put(offer.token);
    writer.Put(AgeOf(offer.since, now));
    writer.PutText(offer.group);
    for (const shard::GroupOffer::Entry& entry : offer.entries) {
      writer.Put(FlagsOf(*entry.message));
      writer.Put(static_cast<uint8_t>(entry.unwanted));
      writer.Put(entry.dedup_id);
      writer.Put(static_cast<uint32_t>(entry.message->payload().size()));
      PutHead(*entry.message, now, &writer);
      writer.PutBytes(entry.message->payload());
    }
  }
  void operator()(const shard::LaneOffer& offer) const {
    Writer writer(out, Kind::kLaneOffer, to);
    writer.PutText(offer.queue);
    writer.Put(offer.epoch);
    writer.Put(offer.received);
    for (const shard::LaneOffer::Job& job : offer.jobs) {
      PutLentJob(job.name, &writer);
      writer.Put(static_cast<uint8_t>(job.first));
      PutSized(*job.message, now, &writer);
    }
  }
  void operator()(const shard::LaneReport& report) const {
    Writer writer(out, Kind::kLaneReport, to);
    PutLaneReport(report, &writer);
  }
  void operator()(const shard::StreamRequest& request) const {
    Writer writer(out, Kind::kStreamRequest, to);
    PutStreamRequest(request, &writer);
  }

  void operator()(const shard::StreamPage& page) const {
    Writer writer(out, Kind::kStreamPage, to);
    PutStreamPage(page, &writer, [&](const auto& message) { PutSized(message, now, &writer); });
  }

  void operator()(const shard::GroupAnswer& answer) const {
    Writer writer(out, Kind::kGroupAnswer, to);
    writer.Put(answer.token);
    for (const shard::GroupAnswer::Verdict verdict : answer.verdicts)
      writer.Put(verdict);
  }
  void operator()(const shard::PublishDone& done) const {
    const bool unserved = !done.unserved.empty();
    Writer writer(out, Kind::kPublishDone, to);
    writer.Put(static_cast<uint8_t>((done.refused ? kRefused : 0) | (unserved ? kHasUnserved : 0) |
                                    (done.more > 0 ? kHasMore : 0)));
    writer.Put(done.token);
    if (done.more > 0) writer.Put(done.more);
    if (unserved) writer.PutSet(done.unserved);
  }
  void operator()(const shard::RelayData& data) const {
    Writer writer(out, Kind::kRelayData, to);
    writer.Put(data.to_owner ? kToOwner : uint8_t{0});
    writer.Put(data.relay);
    writer.PutBytes(data.bytes);
  }
  void operator()(const shard::RelayCredit& credit) const {
    Writer writer(out, Kind::kRelayCredit, to);
    writer.Put(static_cast<uint8_t>((credit.to_owner ? kToOwner : 0) |
                                    (credit.expires_at != 0 ? kExpiryFollows : 0) |
                                    (credit.stalled ? kEdgeStalled : 0)));
    writer.Put(credit.relay);
    writer.Put(credit.bytes);
    if (credit.expires_at != 0) writer.Put(credit.expires_at);
  }
  void operator()(const shard::RelayEnd& end) const {
    Writer writer(out, Kind::kRelayEnd, to);
    writer.Put(static_cast<uint8_t>((end.to_owner ? kToOwner : 0) | (end.gone ? kGone : 0) |
                                    (end.revoked ? kRevoked : 0) |
                                    (end.complete ? kInputComplete : 0)));
    writer.Put(end.relay);
  }
  void operator()(const shard::CopiedFrame& copied) const {
    const replication::Frame& frame = copied.frame;
    Writer writer(out, Kind::kCopiedFrame, to);
    writer.Put(static_cast<uint8_t>(copied.partition));
    writer.Put(static_cast<uint8_t>(frame.bare));
    writer.Put(frame.epoch);
    writer.Put(frame.life);
    writer.Put(frame.sequence);
    writer.Put(frame.chain);
    writer.Put(frame.before);
    writer.Put(frame.complete);
    if (!frame.bare) writer.PutBytes(*copied.bytes);
  }
  void operator()(const shard::CopiedState& copied) const {
    const replication::StatePart& part = copied.part;
    Writer writer(out, Kind::kCopiedState, to);
    writer.Put(static_cast<uint8_t>(part.partition));
    writer.Put(static_cast<uint8_t>((part.first ? kFirst : 0) | (part.next.empty() ? kLast : 0)));
    writer.Put(copied.epoch);
    writer.Put(copied.life);
    writer.Put(part.sequence);
    writer.Put(part.chain);
    writer.PutBytes(part.bytes);
  }
  void operator()(const shard::CopyAnswer& answer) const {
    Writer writer(out, Kind::kCopyAnswer, to);
    writer.Put(static_cast<uint8_t>(answer.partition));
    writer.Put(static_cast<uint8_t>(answer.kind));
    writer.Put(answer.store);
    writer.Put(answer.answer.epoch);
    writer.Put(answer.answer.life);
    writer.Put(answer.answer.sequence);
    writer.Put(answer.complete);
  }
  void operator()(const shard::PayloadWanted& wanted) const {
    Writer(out, Kind::kPayloadWanted, to).Put(wanted.id);
  }
  void operator()(const shard::PayloadSent& sent) const {
    Writer writer(out, Kind::kPayloadSent, to);
    writer.Put(sent.id);
    if (sent.payload != nullptr) writer.PutBytes(sent.payload->bytes());
  }
  void operator()(const shard::RouteMarker& marker) const {
    Writer(out, Kind::kRouteMarker, to).Put(marker.batch);
  }
  // All that there is little of.
  template <typename T>
  void operator()(const T&) const {
    v1::Letter letter;
    EncodeLetter(mail, now, &letter);
    Writer writer(out, Kind::kLetter, to);
    writer.PutBytes(letter.SerializeAsString());
  }
};

// The rest of DecodeMessage(), from behind the properties. length: of those, with its flags.
[[gnu::noinline]] mqtt::MessagePtr DecodeWithExtras(Reader* reader, mqtt::Message::Init* init,
                                                    uint32_t length,
                                                    std::optional<uint32_t> payload_bytes) {
  mqtt::Identity identity;
  if ((length & kIdentityFollows) != 0) identity = reader->Take<mqtt::Identity>();
  mqtt::Origin origin;
  if ((length & kOriginFollows) != 0) origin = {reader->TakeText(), reader->TakeText()};
  init->topic = reader->TakeText();
  init->payload = payload_bytes ? reader->TakeBytes(*payload_bytes) : reader->rest();
  if (!reader->ok() || !IsContent(*init) || !IsOrigin(origin) || !IsIdentity(identity)) return {};
  return mqtt::Message::Make(*init, origin, nullptr, identity);
}

// payload_bytes: none, if it is the rest of the record. received_micros: of one that is timed.
// Null: it makes no sense.
[[gnu::always_inline]] inline mqtt::MessagePtr DecodeMessage(
    Reader* reader, uint16_t flags, TimeMs now, std::optional<uint32_t> payload_bytes,
    std::optional<int64_t> received_micros = {}) {
  mqtt::Message::Init init;
  init.qos = static_cast<Qos>(flags & kQosBits);
  init.retain = (flags & kRetain) != 0;
  init.from_broker = (flags & kFromBroker) != 0;
  init.received_at = TimeOf(reader->Take<uint64_t>(), now);
  if (received_micros) {
    const int64_t micros = std::clamp<int64_t>(*received_micros, 0, now * 1'000 + 999);
    init.received_at = micros / 1'000;
    init.fraction = mqtt::Message::FractionOf(micros);
  }
  init.publisher = reader->Take<uint64_t>();
  init.client_hash = reader->Take<uint32_t>();
  if ((flags & kHasExpiry) != 0) init.expiry_seconds = reader->Take<uint32_t>();
  if ((flags & kHasProperties) != 0) {
    const auto length = reader->Take<uint32_t>();
    constexpr uint32_t kExtras = kOriginFollows | kIdentityFollows;
    init.properties = reader->TakeBytes(length & ~kExtras);
    if ((length & kExtras) != 0) return DecodeWithExtras(reader, &init, length, payload_bytes);
  }
  init.topic = reader->TakeText();
  init.payload = payload_bytes ? reader->TakeBytes(*payload_bytes) : reader->rest();
  if (!reader->ok() || !IsContent(init)) return {};
  return mqtt::Message::Make(init);
}

// A template, so that the usual publish pays nothing for the timed one.
template <bool kTimed>
bool DecodePublish(Reader* reader, uint32_t partitions, TimeMs now, shard::SharedMessages* shared,
                   Mail* mail) {
  std::optional<int64_t> received_micros;
  if constexpr (kTimed) received_micros = reader->Take<int64_t>();
  ForwardedPublish& publish = mail->emplace<ForwardedPublish>();
  const auto flags = reader->Take<uint16_t>();
  if ((flags & kQosBits) > 2) return false;
  if ((flags & kHasToken) != 0) publish.token = reader->Take<shard::AnswerToken>();
  if ((flags & kHasDedupId) != 0) publish.dedup.id = reader->Take<uint64_t>();
  publish.dedup.repeated = (flags & kRepeated) != 0;
  publish.scope.transient = (flags & kTransient) != 0;
  if ((flags & kHasPartitions) != 0 && !reader->TakeSet(partitions, &publish.scope.partitions))
    return false;
  if ((flags & kHasResumed) != 0 && !reader->TakeSet(partitions, &publish.scope.resumed))
    return false;
  if ((flags & kHasGroups) != 0 && !TakeGroups(reader, partitions, &publish)) return false;
  if ((flags & kRetained) != 0) {
    publish.retained_at = reader->Take<TimeMs>();
    if ((flags & kRetain) == 0 || !IsRetainedTime(publish.retained_at)) return false;
  }
  if ((flags & kAgain) != 0) {
    publish.message = shared->At(reader->Take<uint8_t>());
    return reader->done() && publish.message;
  }
  publish.message = DecodeMessage(reader, flags, now, {}, received_micros);
  if (publish.message && (flags & kShared) != 0) shared->Add(publish.message);
  return static_cast<bool>(publish.message);
}

bool DecodeDone(Reader* reader, uint32_t partitions, Mail* mail) {
  shard::PublishDone& done = mail->emplace<shard::PublishDone>();
  const auto flags = reader->Take<uint8_t>();
  done.refused = (flags & kRefused) != 0;
  done.token = reader->Take<shard::AnswerToken>();
  if ((flags & kHasMore) != 0) done.more = reader->Take<uint16_t>();
  if ((flags & kHasUnserved) != 0 && !reader->TakeSet(partitions, &done.unserved)) return false;
  return reader->done();
}

bool DecodeGroupOffer(Reader* reader, TimeMs now, Mail* mail) {
  shard::GroupOffer& offer = mail->emplace<shard::GroupOffer>();
  offer.kind = reader->Take<shard::GroupOffer::Kind>();
  const auto terms = reader->Take<uint8_t>();
  offer.paced = (terms & kPacedOffer) != 0;
  offer.stored = (terms & kStoredOffer) != 0;
  offer.token = reader->Take<uint64_t>();
  offer.since = TimeOf(reader->Take<uint64_t>(), now);
  offer.group = reader->TakeText();
  while (reader->ok() && !reader->done()) {
    shard::GroupOffer::Entry& entry = offer.entries.emplace_back();
    const auto flags = reader->Take<uint16_t>();
    if ((flags & kQosBits) > 2) return false;
    entry.unwanted = reader->Take<uint8_t>() != 0;
    entry.dedup_id = reader->Take<uint64_t>();
    entry.message = DecodeMessage(reader, flags, now, reader->Take<uint32_t>());
    if (!entry.message) return false;
  }
  return reader->ok() && IsGroup(offer.group) && offer.kind <= shard::GroupOffer::Kind::kAnybody;
}

mqtt::MessagePtr TakeSized(Reader* reader, TimeMs now) {
  const auto flags = reader->Take<uint16_t>();
  if ((flags & kQosBits) > 2) return {};
  return DecodeMessage(reader, flags, now, reader->Take<uint32_t>());
}

bool DecodeLaneOffer(Reader* reader, TimeMs now, Mail* mail) {
  shard::LaneOffer& offer = mail->emplace<shard::LaneOffer>();
  offer.queue = reader->TakeText();
  offer.epoch = reader->Take<uint64_t>();
  offer.received = reader->Take<uint64_t>();
  while (reader->ok() && !reader->done()) {
    shard::LaneOffer::Job& job = offer.jobs.emplace_back();
    if (!TakeLentJob(reader, &job.name)) return false;
    job.first = reader->Take<uint8_t>() != 0;
    job.message = TakeSized(reader, now);
    if (!job.message) return false;
  }
  return reader->ok() && IsName(offer.queue);
}

bool DecodeRelay(Kind kind, Reader* reader, Mail* mail) {
  const auto flags = reader->Take<uint8_t>();
  const bool to_owner = (flags & kToOwner) != 0;
  const auto relay = reader->Take<uint64_t>();
  if (kind == Kind::kRelayCredit) {
    shard::RelayCredit credit{relay, to_owner, reader->Take<uint64_t>()};
    if ((flags & kExpiryFollows) != 0) credit.expires_at = reader->Take<TimeMs>();
    if (credit.expires_at < 0) return false;
    credit.stalled = (flags & kEdgeStalled) != 0;
    *mail = credit;
  } else if (kind == Kind::kRelayEnd) {
    *mail = shard::RelayEnd{relay, to_owner, (flags & kGone) != 0, (flags & kRevoked) != 0,
                            (flags & kInputComplete) != 0};
  } else if (reader->ok()) {
    *mail = shard::RelayData{relay, to_owner, std::string(reader->rest())};
  }
  return reader->done();
}

}  // namespace

void EncodeRecord(Mail* mail, ShardId to, TimeMs now, shard::SharedMessages* shared,
                  std::string* out, int64_t ahead_micros) {
  std::visit(RecordEncoder{out, to, now, shared, mail, ahead_micros}, *mail);
}

void EncodeSentAt(TimeMs now, int64_t most_ahead_micros, std::string* out) {
  // Both `now` and the quotient may have lost a fraction of a millisecond.
  Writer(out, Kind::kSentAt, 0).Put<TimeMs>(now + (most_ahead_micros / 1'000) + 2);
}

void EncodeEndOfTurn(std::string* out) {
  const Writer writer(out, Kind::kEndOfTurn, 0);
}

Decoded DecodeRecord(std::string_view record, shard::NodeNumber from, uint32_t partitions,
                     TimeMs now, shard::SharedMessages* shared, ShardId* to, Mail* mail,
                     std::string* why) {
  Reader reader(record);
  const auto kind = reader.Take<Kind>();
  *to = reader.Take<uint8_t>();
  const auto judge = [why](bool fine, const char* what) {
    if (!fine) *why = absl::StrCat(what, " that makes no sense");
    return fine ? Decoded::kOk : Decoded::kBad;
  };
  if (!reader.ok()) return judge(false, "a record");
  now = std::min(now, shared->sent_at());
  switch (kind) {
    case Kind::kPublish:
      return judge(DecodePublish<false>(&reader, partitions, now, shared, mail), "publish");
    case Kind::kTimedPublish:
      return judge(DecodePublish<true>(&reader, partitions, now, shared, mail), "publish");
    case Kind::kPublishDone:
      return judge(DecodeDone(&reader, partitions, mail), "publish_done");
    case Kind::kJobNotice:
      return judge(DecodeJobNotice(&reader, mail), "job_notice");
    case Kind::kJobRequest:
      return judge(DecodeJobRequest(&reader, mail), "job_request");
    case Kind::kGroupOffer:
      return judge(DecodeGroupOffer(&reader, now, mail), "group_offer");
    case Kind::kLaneOffer:
      return judge(DecodeLaneOffer(&reader, now, mail), "lane_offer");
    case Kind::kLaneReport:
      return judge(DecodeLaneReport(&reader, partitions, mail), "lane_report");
    case Kind::kStreamRequest:
      return judge(DecodeStreamRequest(&reader, mail), "stream_request");
    case Kind::kStreamPage:
      return judge(DecodeStreamPage(&reader, mail, [&] { return TakeSized(&reader, now); }),
                   "stream_page");
    case Kind::kGroupAnswer:
      return judge(DecodeGroupAnswer(&reader, mail), "group_answer");
    case Kind::kRelayData:
    case Kind::kRelayCredit:
    case Kind::kRelayEnd:
      return judge(DecodeRelay(kind, &reader, mail), "relay");
    case Kind::kEndOfTurn:
      shared->Clear();
      return Decoded::kUnknown;  // it is no mail
    case Kind::kSentAt:
      shared->set_sent_at(reader.Take<TimeMs>());
      return reader.done() && shared->sent_at() >= 0 ? Decoded::kUnknown : judge(false, "sent_at");
    case Kind::kCopiedFrame:
      return judge(DecodeCopiedFrame(&reader, partitions, mail), "copied_frame");
    case Kind::kCopiedState:
      return judge(DecodeCopiedState(&reader, partitions, mail), "copied_state");
    case Kind::kCopyAnswer:
      return judge(DecodeCopyAnswer(&reader, partitions, mail), "copy_answer");
    case Kind::kRouteMarker:
      *mail = shard::RouteMarker{reader.Take<uint64_t>()};
      return judge(reader.done(), "route_marker");
    case Kind::kPayloadWanted:
      *mail = shard::PayloadWanted{reader.Take<PayloadId>()};
      return judge(reader.done(), "payload_wanted");
    case Kind::kPayloadSent:
      return judge(DecodePayloadSent(&reader, mail), "payload_sent");
    case Kind::kLetter:
      break;
    default:
      return Decoded::kUnknown;  // of a newer version
  }
  v1::Letter letter;
  const std::string_view bytes = reader.rest();
  if (!letter.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return judge(false, "a letter");
  const Decoded verdict = DecodeLetter(&letter, from, partitions, now, mail);
  return verdict == Decoded::kBad ? judge(false, NameOf(letter).c_str()) : verdict;
}

}  // namespace skein::cluster

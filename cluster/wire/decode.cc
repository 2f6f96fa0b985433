// What peers say, judged and turned into mail.
#include <algorithm>
#include <array>
#include <utility>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/tenants/names.h"
#include "broker/session/will_login_codec.h"
#include "cluster/wire/content.h"
#include "cluster/wire/letters.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {
namespace {

using shard::Decoded;
using shard::Mail;

// Null: it makes no sense.
mqtt::MessagePtr MessageOf(const v1::Retained& retained, bool retain) {
  mqtt::Message::Init init;
  if (retained.qos() > 2) return {};
  init.topic = retained.topic();
  init.properties = retained.properties();
  init.payload = retained.payload();
  init.qos = static_cast<Qos>(retained.qos());
  init.from_broker = retained.from_broker();
  if (retained.has_expiry_seconds()) init.expiry_seconds = retained.expiry_seconds();
  init.retain = retain;
  init.received_at = retained.time();
  const mqtt::Origin origin{retained.client_id(), retained.user_name()};
  if (!IsContent(init) || !IsRetainedTime(retained.time()) || !IsOrigin(origin)) return {};
  return mqtt::Message::Make(init, origin);
}

bool DecodeRetained(const v1::Retained& retained, Mail* mail) {
  const mqtt::MessagePtr message = MessageOf(retained, true);
  *mail = shard::RetainedChange{message, retained.repair(), retained.announced()};
  return static_cast<bool>(message);
}

// What claims and releases share.
template <class In, class Out>
bool DecodeClient(const In& in, TimeMs time, Out out, Mail* mail) {
  if (in.has_will()) out.will = MessageOf(in.will().message(), in.will().retain());
  if ((in.has_will() && !out.will) || !IsName(in.client_id()) || !IsRetainedTime(time))
    return false;
  *mail = std::move(out);
  return true;
}

bool DecodeClaim(const v1::ClientClaim& in, Mail* mail) {
  return DecodeClient(in, in.connected_at(),
                      shard::ClientClaim{in.partition(),
                                         in.id(),
                                         in.client_id(),
                                         in.user_name(),
                                         in.connected_at(),
                                         {},
                                         in.any_session(),
                                         in.served(),
                                         {in.address(), in.listener(), in.node()},
                                         session::DecodeWillLogin(in.will_login())},
                      mail);
}

bool DecodeRelease(const v1::ClientRelease& in, Mail* mail) {
  if (in.why() >= kEndReasonNames.size()) return false;
  return DecodeClient(in, in.ended_at(),
                      shard::ClientRelease{in.partition(),
                                           in.id(),
                                           in.client_id(),
                                           in.ended_at(),
                                           {},
                                           in.answer(),
                                           in.late(),
                                           static_cast<EndReason>(in.why()),
                                           in.connected_at(),
                                           in.user_name(),
                                           session::DecodeWillLogin(in.will_login())},
                      mail);
}

bool DecodeClaimAnswer(const v1::ClaimAnswer& in, Mail* mail) {
  using AnswerKind = shard::ClaimAnswer::Kind;
  if (in.kind() > static_cast<uint32_t>(AnswerKind::kReleased)) return false;
  const auto kind = static_cast<AnswerKind>(in.kind());
  *mail = shard::ClaimAnswer{in.partition(), in.id(), kind, in.newest()};
  return kind != AnswerKind::kOutdated || IsRetainedTime(in.newest());
}

// Null: it makes no sense.
std::unique_ptr<auth::Decision> LoginOf(const v1::Login& in) {
  // 5ea6ad70 sends a weaker form in `rules` if it sends both.
  const std::string& claim = in.has_written_rules() ? in.written_rules() : in.rules();
  const absl::StatusOr<auth::RulesPtr> rules =
      in.has_rules() ? auth::RulesOfClaimText(claim) : auth::RulesPtr();
  if (!rules.ok() || in.client_id().empty() || !IsName(in.client_id()) || in.expires_at() < 0 ||
      in.data().size() > UINT16_MAX || in.resume_hops() > UINT8_MAX)
    return nullptr;
  if (!in.tenant().empty() && tenants::TenantOfId(in.client_id()) != in.tenant()) return nullptr;
  auto login = std::make_unique<auth::Decision>(
      auth::Decision::Allow({in.user_name(), in.client_id(), in.superuser(), in.any_session(),
                             in.expires_at(), *rules, in.proof()},
                            in.data()));
  login->grant.account = {in.account(), in.account_revision(), in.account_password()};
  login->grant.owns_client_id = in.owns_client_id();
  login->grant.tenant = in.tenant();
  login->grant.asks_about_topics = in.asks_about_topics();
  if (const WillLoginPtr sent = session::DecodeWillLogin(in.credential()))
    login->grant.credential = sent->credential;
  login->resume_hops = static_cast<uint8_t>(in.resume_hops());
  login->resume_will = in.resume_will();
  return login;
}

// Null: it makes no sense.
std::unique_ptr<shard::RetainedDigest> RetainedDigestOf(const v1::RetainedDigest& in) {
  auto digest = std::make_unique<shard::RetainedDigest>();
  if (static_cast<size_t>(in.buckets_size()) != digest->buckets.size() || in.as_of() < 0 ||
      in.as_of() > kNever / 2)
    return nullptr;
  digest->as_of = in.as_of();
  std::copy(in.buckets().begin(), in.buckets().end(), digest->buckets.begin());
  return digest;
}

bool DecodeDigest(const v1::RetainedDigest& in, Mail* mail) {
  *mail = shard::RetainedDigestMail{RetainedDigestOf(in), in.uptime_ms()};
  return std::get<shard::RetainedDigestMail>(*mail).digest != nullptr;
}

bool DecodeRetainedQuestion(const v1::RetainedQuestion& in, Mail* mail) {
  static_assert(routing::kRetainedBuckets == 256);
  shard::RetainedRange range{in.removals(), {}, in.after(), in.until()};
  for (const char bucket : in.buckets())
    range.buckets.set(static_cast<uint8_t>(bucket));
  *mail = shard::RetainedQuestion{static_cast<shard::RetainedQuestion::Kind>(in.kind()),
                                  std::move(range),
                                  {in.fingerprints().begin(), in.fingerprints().end()},
                                  in.repair()};
  return v1::RetainedQuestion::Kind_IsValid(in.kind()) && IsName(in.after()) && IsName(in.until());
}

bool DecodeRetainedAnswer(const v1::RetainedAnswer& in, Mail* mail) {
  *mail = shard::RetainedAnswer{
      RetainedDigestOf(in.digest()), in.paused(), {in.wanted().begin(), in.wanted().end()}};
  return !in.has_digest() || std::get<shard::RetainedAnswer>(*mail).digest != nullptr;
}

// Who owns a partition, and whether it is served.
bool DecodeRow(const v1::RowChange& change, shard::NodeNumber from, Mail* mail) {
  if (change.node() != from) return false;  // each speaks for itself only
  *mail = shard::RowChange{change.partition(),
                           {change.epoch(), static_cast<shard::NodeNumber>(change.node())},
                           change.serving()};
  return true;
}

bool DecodeOpen(v1::RelayOpen* relay, TimeMs now, Mail* mail) {
  shard::RelayOpen open;
  open.login = LoginOf(relay->login());
  if (relay->unread().empty() || open.login == nullptr) return false;
  open.relay = relay->relay();
  open.returned_after = relay->returned_after();
  if (open.returned_after > 0 && open.login->resume_hops == 0) return false;
  open.listener = std::move(*relay->mutable_listener());
  open.listener_index = static_cast<uint16_t>(relay->listener_index());
  if (relay->address().size() == 16 && relay->port() <= UINT16_MAX) {
    std::array<uint8_t, 16> bytes{};
    std::copy(relay->address().begin(), relay->address().end(), bytes.begin());
    open.peer = net::PeerAddress(bytes, static_cast<uint16_t>(relay->port()));
  }
  if (relay->has_certificate()) {
    const v1::Certificate& in = relay->certificate();
    auto identity = std::make_unique<CertificateIdentity>();
    identity->common_name = in.common_name();
    identity->dns_names.assign(in.dns_names().begin(), in.dns_names().end());
    identity->uris.assign(in.uris().begin(), in.uris().end());
    identity->emails.assign(in.emails().begin(), in.emails().end());
    identity->subject = in.subject();
    identity->serial = in.serial();
    identity->fingerprint = in.fingerprint();
    identity->revocation_ids.assign(in.revocation_ids().begin(), in.revocation_ids().end());
    open.certificate = std::move(identity);
  }
  open.anchor = relay->anchor();
  open.accepted_at = TimeOf(relay->age_ms(), now);
  open.unread = std::move(*relay->mutable_unread());
  *mail = std::move(open);
  return true;
}

bool DecodePermit(const v1::RelayPermit& in, Mail* mail) {
  *mail =
      shard::RelayPermit{in.relay(),       in.received(),  in.topic(),           in.publisher(),
                         in.client_hash(), in.client_id(), in.user_name(),       in.v5(),
                         in.returned(),    in.of_tenant(), in.mounts_response(), in.qos0_topics()};
  return IsOrigin({in.client_id(), in.user_name()}) && IsName(in.topic());
}

bool DecodeWillWatch(const v1::WillWatch& in, shard::WillWatch* will) {
  *will = {in.login(), in.client_id(), in.given_at(), in.delay_seconds()};
  return IsOrigin({in.client_id(), {}});
}

bool DecodeWillDoubt(const v1::WillDoubt& in, shard::WillDoubt* doubt) {
  doubt->user_name = in.user_name();
  doubt->login = session::DecodeWillLogin(in.login());
  return DecodeWillWatch(in.will(), &doubt->will) && doubt->login != nullptr;
}

bool DecodeKnown(v1::Letter* letter, shard::NodeNumber from, TimeMs now, Mail* mail) {
  switch (letter->kind_case()) {
    case v1::Letter::kRetained:
      return DecodeRetained(letter->retained(), mail);
    case v1::Letter::kRetainedOwed: {
      const v1::RetainedOwed& owed = letter->retained_owed();
      *mail = shard::RetainedOwed{owed.partition(), owed.topic()};
      return IsTopic(owed.topic()) || owed.topic() == shard::RetainedOwed::kAnyTopic;
    }
    case v1::Letter::kWillWatch:
      return DecodeWillWatch(letter->will_watch(), &mail->emplace<shard::WillWatch>());
    case v1::Letter::kWillRevoked:
      *mail = shard::WillCheck{.revoked = true};
      return DecodeWillWatch(letter->will_revoked(), &std::get<shard::WillCheck>(*mail).will);
    case v1::Letter::kWillAsked:
      return DecodeWillWatch(letter->will_asked(), &mail->emplace<shard::WillCheck>().will);
    case v1::Letter::kWillDoubt:
      return DecodeWillDoubt(letter->will_doubt(), &mail->emplace<shard::WillDoubt>());
    case v1::Letter::kRetainedSync:
      *mail = shard::RetainedSync{letter->retained_sync()};
      return true;
    case v1::Letter::kRetainedSynced:
      *mail = shard::RetainedSynced{letter->retained_synced().round(),
                                    letter->retained_synced().counts()};
      return true;
    case v1::Letter::kRetainedDigest:
      return DecodeDigest(letter->retained_digest(), mail);
    case v1::Letter::kRetainedQuestion:
      return DecodeRetainedQuestion(letter->retained_question(), mail);
    case v1::Letter::kRetainedAnswer:
      return DecodeRetainedAnswer(letter->retained_answer(), mail);
    case v1::Letter::kRelayOpen:
      return DecodeOpen(letter->mutable_relay_open(), now, mail);
    case v1::Letter::kRelayPermit:
      return DecodePermit(letter->relay_permit(), mail);
    case v1::Letter::kRelayTraffic: {
      const v1::RelayTraffic& in = letter->relay_traffic();
      *mail = shard::RelayTraffic{in.relay(), in.messages_in(), in.bytes_in(), in.bytes_out(),
                                  in.last_topic()};
      return IsName(in.last_topic());
    }
    case v1::Letter::kClientClaim:
      return DecodeClaim(letter->client_claim(), mail);
    case v1::Letter::kClientRelease:
      return DecodeRelease(letter->client_release(), mail);
    case v1::Letter::kClaimAnswer:
      return DecodeClaimAnswer(letter->claim_answer(), mail);
    case v1::Letter::kWillUnderWay:
      *mail =
          shard::ClaimAnswer{letter->will_under_way().partition(), letter->will_under_way().id(),
                             shard::ClaimAnswer::Kind::kWillUnderWay};
      return true;
    case v1::Letter::kRollCall: {
      const v1::RollCall& call = letter->roll_call();
      *mail = shard::RollCall{call.partition(), call.first(), call.next()};
      return true;
    }
    case v1::Letter::kCatalog:
      *mail = shard::CatalogMail{std::move(*letter->mutable_catalog())};
      return true;
    case v1::Letter::kRowChange:
      return DecodeRow(letter->row_change(), from, mail);
    case v1::Letter::kRouteApplied:
      *mail = shard::RouteApplied{letter->route_applied()};
      return true;
    default:
      return false;
  }
}

}  // namespace

Decoded DecodeLetter(v1::Letter* letter, shard::NodeNumber from, uint32_t partitions, TimeMs now,
                     Mail* mail) {
  if (letter->kind_case() == v1::Letter::KIND_NOT_SET) return Decoded::kUnknown;
  // Whatever names a partition has to name one that there is.
  const auto is_fine = [partitions](const auto& said) {
    if constexpr (requires { said.partition; }) return said.partition < partitions;
    return true;
  };
  const bool fine = DecodeKnown(letter, from, now, mail) && std::visit(is_fine, *mail);
  return fine ? Decoded::kOk : Decoded::kBad;
}

std::string NameOf(const v1::Letter& letter) {
  const auto* const field =
      v1::Letter::descriptor()->FindFieldByNumber(static_cast<int>(letter.kind_case()));
  return field == nullptr ? std::string() : field->name();
}

}  // namespace skein::cluster

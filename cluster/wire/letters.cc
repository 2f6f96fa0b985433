#include "cluster/wire/letters.h"

#include <utility>

#include "broker/base/check.h"
#include "broker/session/will_login_codec.h"
#include "cluster/wire/content.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {
namespace {

using shard::Mail;

struct Encoder {
  v1::Letter& letter;
  const TimeMs now;

  template <class Kind>
  void operator()(Kind& /*mail*/) const {
    SKEIN_CHECK(false) << "this mail has a record of its own, or does not leave its node";
  }
  void operator()(shard::RouteApplied& applied) const {
    letter.set_route_applied(applied.sequence);
  }
  void operator()(shard::RowChange& change) const {
    v1::RowChange& out = *letter.mutable_row_change();
    out.set_partition(change.partition);
    out.set_epoch(change.row.epoch);
    out.set_node(change.row.node);
    out.set_serving(change.serving);
  }
  void operator()(shard::CatalogMail& mail) const { letter.set_catalog(std::move(mail.bytes)); }
  void operator()(shard::RetainedChange& change) const {
    v1::Retained& out = *letter.mutable_retained();
    Put(*change.message, &out);
    out.set_repair(change.repair);
    out.set_announced(change.announced);
  }
  void operator()(shard::RetainedOwed& owed) const {
    letter.mutable_retained_owed()->set_partition(owed.partition);
    letter.mutable_retained_owed()->set_topic(std::move(owed.topic));
  }
  void operator()(shard::WillWatch& will) const { Put(will, letter.mutable_will_watch()); }
  void operator()(shard::WillCheck& check) const {
    Put(check.will, check.revoked ? letter.mutable_will_revoked() : letter.mutable_will_asked());
  }
  void operator()(shard::WillDoubt& doubt) const {
    v1::WillDoubt& out = *letter.mutable_will_doubt();
    Put(doubt.will, out.mutable_will());
    out.set_user_name(std::move(doubt.user_name));
    out.set_login(session::EncodeWillLogin(*doubt.login));
  }
  void operator()(shard::RetainedSync& sync) const { letter.set_retained_sync(sync.round); }
  void operator()(shard::RetainedSynced& synced) const {
    letter.mutable_retained_synced()->set_round(synced.round);
    letter.mutable_retained_synced()->set_counts(synced.counts);
  }
  void operator()(shard::RetainedDigestMail& mail) const {
    Put(*mail.digest, letter.mutable_retained_digest());
    letter.mutable_retained_digest()->set_uptime_ms(mail.uptime_ms);
  }
  void operator()(shard::RetainedQuestion& question) const {
    v1::RetainedQuestion& out = *letter.mutable_retained_question();
    out.set_kind(static_cast<v1::RetainedQuestion::Kind>(question.kind));
    out.set_removals(question.range.removals);
    for (size_t bucket = 0; bucket < question.range.buckets.size(); ++bucket) {
      if (question.range.buckets[bucket])
        out.mutable_buckets()->push_back(static_cast<char>(bucket));
    }
    out.set_after(std::move(question.range.after));
    out.set_until(std::move(question.range.until));
    out.mutable_fingerprints()->Add(question.fingerprints.begin(), question.fingerprints.end());
    out.set_repair(question.repair);
  }
  void operator()(shard::RetainedAnswer& answer) const {
    v1::RetainedAnswer& out = *letter.mutable_retained_answer();
    if (answer.digest != nullptr) Put(*answer.digest, out.mutable_digest());
    out.set_paused(answer.paused);
    out.mutable_wanted()->Add(answer.wanted.begin(), answer.wanted.end());
  }
  void operator()(shard::RelayOpen& open) const {
    v1::RelayOpen& out = *letter.mutable_relay_open();
    out.set_relay(open.relay);
    out.set_listener(std::move(open.listener));
    out.set_listener_index(open.listener_index);
    const std::array<uint8_t, 16> address = open.peer.bytes();
    if (open.peer.known()) out.set_address(std::string(address.begin(), address.end()));
    out.set_port(open.peer.port());
    if (open.certificate != nullptr) Put(*open.certificate, out.mutable_certificate());
    out.set_anchor(open.anchor);
    out.set_age_ms(AgeOf(open.accepted_at, now));
    out.set_unread(std::move(open.unread));
    Put(*open.login, out.mutable_login());
    out.set_returned_after(open.returned_after);
  }
  void operator()(shard::RelayPermit& permit) const {
    v1::RelayPermit& out = *letter.mutable_relay_permit();
    out.set_relay(permit.relay);
    out.set_received(permit.received);
    out.set_topic(std::move(permit.topic));
    out.set_publisher(permit.publisher);
    out.set_client_hash(permit.client_hash);
    out.set_client_id(std::move(permit.client_id));
    out.set_user_name(std::move(permit.user_name));
    out.set_v5(permit.v5);
    out.set_returned(permit.returned);
    out.set_of_tenant(permit.of_tenant);
    out.set_mounts_response(permit.mounts_response);
    out.set_qos0_topics(permit.qos0_topics);
  }
  void operator()(shard::RelayTraffic& traffic) const {
    v1::RelayTraffic& out = *letter.mutable_relay_traffic();
    out.set_relay(traffic.relay);
    out.set_messages_in(traffic.messages_in);
    out.set_bytes_in(traffic.bytes_in);
    out.set_bytes_out(traffic.bytes_out);
    out.set_last_topic(std::move(traffic.last_topic));
  }
  void operator()(shard::ClientClaim& claim) const {
    v1::ClientClaim& out = *letter.mutable_client_claim();
    out.set_partition(claim.partition);
    out.set_id(claim.id);
    out.set_client_id(claim.client_id);
    out.set_user_name(claim.user_name);
    out.set_connected_at(claim.connected_at);
    out.set_any_session(claim.any_session);
    out.set_served(claim.served);
    out.set_address(claim.origin.address);
    out.set_listener(claim.origin.listener);
    out.set_node(claim.origin.node);
    if (claim.will) Put(*claim.will, out.mutable_will());
    if (claim.will_login) out.set_will_login(session::EncodeWillLogin(*claim.will_login));
  }
  void operator()(shard::ClientRelease& release) const {
    v1::ClientRelease& out = *letter.mutable_client_release();
    out.set_partition(release.partition);
    out.set_id(release.id);
    out.set_client_id(release.client_id);
    out.set_ended_at(release.ended_at);
    out.set_answer(release.answer);
    out.set_late(release.late);
    out.set_why(static_cast<uint32_t>(release.why));
    out.set_connected_at(release.connected_at);
    out.set_user_name(release.user_name);
    if (release.will) Put(*release.will, out.mutable_will());
    if (release.will_login) out.set_will_login(session::EncodeWillLogin(*release.will_login));
  }
  void operator()(shard::ClaimAnswer& answer) const {
    const bool under_way = answer.kind == shard::ClaimAnswer::Kind::kWillUnderWay;
    v1::ClaimAnswer& out =
        under_way ? *letter.mutable_will_under_way() : *letter.mutable_claim_answer();
    out.set_partition(answer.partition);
    out.set_id(answer.id);
    out.set_newest(answer.newest);
    if (!under_way) out.set_kind(static_cast<uint32_t>(answer.kind));
  }
  void operator()(shard::RollCall& call) const {
    v1::RollCall& out = *letter.mutable_roll_call();
    out.set_partition(call.partition);
    out.set_first(call.first);
    out.set_next(call.next);
  }
  static void Put(const shard::RetainedDigest& digest, v1::RetainedDigest* out) {
    out->set_as_of(digest.as_of);
    out->mutable_buckets()->Add(digest.buckets.begin(), digest.buckets.end());
  }
  static void Put(const mqtt::Message& message, v1::Retained* out) {
    out->set_topic(std::string(message.topic()));
    out->set_properties(std::string(message.properties()));
    out->set_payload(std::string(message.payload()));
    out->set_qos(static_cast<uint32_t>(message.qos()));
    out->set_from_broker(message.from_broker());
    if (message.has_expiry()) out->set_expiry_seconds(message.expiry_seconds());
    out->set_time(message.received_at());
  }
  static void Put(const mqtt::Message& will, v1::Will* out) {
    Put(will, out->mutable_message());
    out->set_retain(will.retain());
    out->mutable_message()->set_client_id(std::string(will.origin().client_id));
    out->mutable_message()->set_user_name(std::string(will.origin().user_name));
  }
  static void Put(const auth::Decision& login, v1::Login* out) {
    out->set_client_id(login.grant.client_id);
    out->set_user_name(login.grant.user_name);
    out->set_superuser(login.grant.superuser);
    out->set_any_session(login.grant.any_session);
    out->set_expires_at(login.grant.expires_at);
    out->set_proof(login.grant.proof);
    out->set_credential(session::EncodeWillLogin({.credential = login.grant.credential}));
    const auth::Account& account = login.grant.account;
    out->set_owns_client_id(login.grant.owns_client_id);
    out->set_tenant(login.grant.tenant);
    out->set_asks_about_topics(login.grant.asks_about_topics);
    out->set_account(account.id);
    out->set_account_revision(account.revision);
    out->set_account_password(account.password);
    if (login.grant.rules != nullptr && !account) out->set_rules(login.grant.rules->claim().text);
    out->set_data(login.data);
    out->set_resume_hops(login.resume_hops);
    out->set_resume_will(login.resume_will);
  }
  static void Put(const shard::WillWatch& will, v1::WillWatch* out) {
    out->set_login(will.login);
    out->set_client_id(will.client_id);
    out->set_given_at(will.given_at);
    out->set_delay_seconds(will.delay_seconds);
  }
  static void Put(const CertificateIdentity& identity, v1::Certificate* out) {
    out->set_common_name(identity.common_name);
    out->mutable_dns_names()->Add(identity.dns_names.begin(), identity.dns_names.end());
    out->mutable_uris()->Add(identity.uris.begin(), identity.uris.end());
    out->mutable_emails()->Add(identity.emails.begin(), identity.emails.end());
    out->set_subject(identity.subject);
    out->set_serial(identity.serial);
    out->set_fingerprint(identity.fingerprint);
    out->mutable_revocation_ids()->Add(identity.revocation_ids.begin(),
                                       identity.revocation_ids.end());
  }
};

}  // namespace

void EncodeLetter(Mail* mail, TimeMs now, v1::Letter* letter) {
  std::visit(Encoder{*letter, now}, *mail);
}

}  // namespace skein::cluster

// The port through which a connection proves who it is.
//
// Purpose: one question at CONNECT, and further ones for MQTT 5 enhanced authentication and
// re-authentication [MQTT-4.12]. The answer may come at once or later; nothing of the session
// exists before it is yes. Thread: called on the connection's shard, must not block: hashing and
// I/O go to other threads. A later answer is delivered by the implementation through the `done` it
// was given, exactly once, from any thread. Errors: an authenticator that cannot decide (its back
// end does not answer) denies; one that is not competent (the user is not its own) ignores.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/account.h"
#include "broker/access/auth/topic_authority.h"
#include "broker/access/auth/turn.h"
#include "broker/access/auth/waiter.h"
#include "broker/base/certificate.h"
#include "broker/base/types.h"
#include "broker/base/will_login.h"
#include "broker/mqtt/constants.h"

namespace skein::auth {

using ClientCertificate = CertificateIdentity;

// What is known of a client when it asks. Views and pointers live during the call: an authenticator
// that answers later copies what it needs.
struct ConnectRequest {
  std::string_view client_id;  // empty: the server will assign one
  std::optional<std::string_view> user_name;
  std::optional<std::string_view> password;
  std::string_view method;  // empty: no enhanced authentication
  std::string_view data;
  std::string_view listener;
  std::string_view address;  // of the client, numeric, without port
  mqtt::ProtocolVersion version = mqtt::ProtocolVersion::k5;
  const ClientCertificate* certificate = nullptr;  // null: none
  bool listener_allows_anonymous = false;
  // A re-authentication of this user, who must stay the same.
  bool again = false;
  bool among_tenants = false;    // the node has tenants, so the names above may be anybody's
  std::string_view tenant = {};  // of the listener; set by the Chain
  // Proven by the TLS handshake; empty: none.
  std::string_view psk_identity = {};
  Waiter waiter = {};
  bool http = false;  // a caller of an http:// listener, which cannot name a client id
};

// known: the client has proved itself before.
inline Turn TurnOf(const ConnectRequest& request, bool known = false) {
  return {SourceOf(request.address), known, KeyOfTenant(request.tenant)};
}

// A login that its source is asked about again, see login_watch.h. The node that has the client's
// socket holds it, and closes the connection once it is revoked.
struct WatchedLogin {
  std::atomic<bool> revoked = false;
  std::atomic<TimeMs> expires_at = kNever;  // as the source has said last; see Grant
};

// What an authenticator grants with kAllow. The caller completes it to a Principal.
struct Grant {
  // The proven user name; empty: the client counts as anonymous, whatever CONNECT says.
  std::string user_name;
  // Replaces the client id of CONNECT (a claim says so); empty: it stays.
  std::string client_id;
  bool superuser = false;
  bool any_session = false;    // also one of another user with the same client id
  TimeMs expires_at = kNever;  // wall clock, milliseconds since 1970
  std::shared_ptr<const AccessRules> rules;
  // Names what let the client in, see StillHolds(): a stored credential, else (set by the Chain) an
  // authenticator or a listener that is open to anonymous clients. 0: nothing is watched.
  uint64_t proof = 0;
  Account account = {};  // of a built-in user, see StandingOf()
  // The user is tied to its client id, so another user's session with that id ends. The Chain sets
  // it for every authenticator that gives a `client_id`.
  bool owns_client_id = false;
  std::shared_ptr<const WatchedLogin> watched = {};  // null: it is not rechecked
  // Empty: none. An authenticator gives the names as the client knows them; the Chain then puts the
  // tenant into both (broker/access/tenants/names.h). A built-in user has it there already.
  std::string tenant = {};
  // The answer has a tenant that the authenticator was not told to read. A node that has tenants
  // refuses or disconnects the client, because it would be outside all of them.
  bool tenant_ignored = false;
  uint8_t ignored_fields = 0;      // see ignored_fields.h
  bool asks_about_topics = false;  // set by the Chain; see Authenticator::AuthorityOf()
  Credential credential = {};      // for the will; the Chain sets its authenticator and proof
  // Made by the shard that serves such a client. They do not leave that shard.
  std::shared_ptr<TopicAnswers> answers = {};
};

// Of a stored credential's text: another password, another proof. Always odd.
inline uint64_t ProofOf(std::string_view stored) {
  return std::hash<std::string_view>()(stored) | 1;
}

inline bool IsOfStoredCredential(uint64_t proof) {
  return (proof & 1) != 0;
}
inline constexpr uint64_t kAnonymousProof = 4;
// Of an authenticator that stores no credentials. Even, and neither 0 nor kAnonymousProof.
inline uint64_t ProofOfAuthenticator(std::string_view name) {
  return ProofOf(name) << 1;
}
// Takes such a proof. Returns the one of a login with Grant::tenant_ignored.
inline uint64_t WithTenantIgnored(uint64_t proof) {
  return proof & ~uint64_t{2};
}
inline bool HasTenantIgnored(uint64_t proof) {
  return proof > kAnonymousProof && proof % 4 == 0;
}
// Why such a login ends. It loses its will, which could be for any tenant's topic.
inline constexpr char kNeedsReadTenant[] =
    "the answer has a tenant, so the authenticator needs read_tenant: true";

// Decision::why if no authenticator of the listener knows the client; the log adds the name.
inline constexpr char kUnknownUser[] = "unknown user";

struct Decision {
  enum class Kind : uint8_t { kAllow, kDeny, kContinue, kPending, kIgnore };
  Kind kind = Kind::kDeny;
  mqtt::ReasonCode reason = mqtt::ReasonCode::kNotAuthorized;  // with kDeny
  std::string data;  // Authentication Data with kAllow and kContinue
  Grant grant;       // with kAllow; with kDeny it may have the tenant of the refused user
  // With kDeny: who and why, for the operator's log only. No secrets. Static storage.
  const char* why = "no authenticator accepts the client";
  std::string detail;  // of `why`, such as the rule that cannot be used
  // Above 0: the client is connected already, and follows its session; see shard::Resumption.
  uint8_t resume_hops = 0;
  bool resume_will = false;  // it has a will

  static Decision Allow(Grant what = {}, std::string auth_data = {}) {
    Decision decision;
    decision.kind = Kind::kAllow;
    decision.reason = mqtt::ReasonCode::kSuccess;
    decision.data = std::move(auth_data);
    decision.grant = std::move(what);
    return decision;
  }
  static Decision Deny(mqtt::ReasonCode reason, const char* why, std::string detail = {}) {
    Decision decision;
    decision.reason = reason;
    decision.why = why;
    decision.detail = std::move(detail);
    return decision;
  }
  static Decision Continue(std::string auth_data) {
    Decision decision;
    decision.kind = Kind::kContinue;
    decision.reason = mqtt::ReasonCode::kContinueAuthentication;
    decision.data = std::move(auth_data);
    return decision;
  }
  static Decision Pending() {
    Decision decision;
    decision.kind = Kind::kPending;
    decision.reason = mqtt::ReasonCode::kSuccess;
    return decision;
  }
  // Not mine: the next authenticator of the chain is asked.
  static Decision Ignore() {
    Decision decision;
    decision.kind = Kind::kIgnore;
    return decision;
  }
};

enum class Revocation : uint8_t {
  kNone,
  kCredential,  // the password or the authenticator is gone
  kTls,         // the certificate, its authority or the pre-shared key
  kUnknown,     // this node lacks the credential, but has never had it
};

// Delivers a later answer. May be called after the connection is gone.
using Done = std::function<void(Decision)>;

// One conversation with one client: from CONNECT to the verdict, or one re-authentication. Steps
// come one at a time: none while an answer is pending.
class Exchange {
 public:
  virtual ~Exchange() = default;
  // The client's next AUTH. kPending calls `done` later.
  virtual Decision Step(std::string_view data, const Done& done) = 0;
};

class Authenticator {
 public:
  using Done = auth::Done;

  virtual ~Authenticator() = default;

  // A CONNECT, or the AUTH 0x19 that starts a re-authentication. kContinue comes with *exchange,
  // kPending calls `done` once later (with kAllow, kDeny, kIgnore or kContinue; for the latter
  // *exchange was set before Begin returned).
  virtual Decision Begin(const ConnectRequest& request, const Done& done,
                         std::unique_ptr<Exchange>* exchange) = 0;

  // The user is still known by the credential of that proof (not 0): asked about connected clients
  // after a reload. Any thread.
  virtual bool StillHolds(std::string_view /*listener*/, std::string_view /*user_name*/,
                          uint64_t /*proof*/) {
    return false;
  }

  // Returns true if the user is a service account that the authenticator's `accounts` leave out.
  // That ends a login whose proof is the authenticator's own. Any thread.
  virtual bool Excludes(std::string_view /*user_name*/) const { return false; }

  // Visits each user of its file, with the ProofOf() the user's entry, and each pattern of its
  // `accounts`, with 0.
  using VisitEntry = std::function<void(std::string_view user_name, uint64_t proof)>;
  virtual void ForEachEntry(const VisitEntry& /*visit*/) const {}

  // Nobody can log in as this user any more. An authenticator without a list of its users cannot
  // tell, unless the user is known to come from such a list (`listed`). Any thread.
  virtual bool IsRemoved(std::string_view /*user_name*/, bool listed) { return listed; }

  // --- for the login of a will, which any node may have granted. own_name: without the tenant.

  // Any thread.
  virtual Revocation RevocationOf(std::string_view /*own_name*/, const WillLogin& /*login*/) {
    return Revocation::kNone;
  }

  // Rechecks a login with a Credential::question, beginning at once. Returns null if this node
  // lacks its authenticator. Any thread.
  virtual std::shared_ptr<const WatchedLogin> WatchAgain(std::string_view /*own_name*/,
                                                         const Credential& /*credential*/) {
    return nullptr;
  }

  // --- who is asked about topics

  // Returns the ProofOfAuthenticator() of the one for which that login StillHolds(), or 0. Any
  // thread.
  virtual uint64_t AuthenticatorOf(std::string_view /*listener*/, std::string_view /*user_name*/,
                                   uint64_t proof) {
    return proof;
  }

  // The same for a stored session, which has no proof. Returns 0 unless the listener has just one
  // authenticator for this kind of user. Any thread.
  virtual uint64_t OnlyAuthenticatorOf(std::string_view /*listener*/, bool /*built_in*/) {
    return 0;
  }

  // Takes such a proof. Returns who is asked about the topics of its logins, or null. Any thread.
  virtual std::shared_ptr<TopicAuthority> AuthorityOf(uint64_t /*proof*/) { return nullptr; }

  // --- built-in users; any thread

  // Nothing: there is no such user.
  virtual std::optional<Rights> RightsOf(std::string_view /*user_name*/) { return std::nullopt; }

  // A user is tied to the client id, and the user of this name (empty: none) is not.
  virtual bool IsReserved(std::string_view /*client_id*/, std::string_view /*user_name*/) {
    return false;
  }

  virtual Standing StandingOf(std::string_view /*user_name*/, std::string_view /*client_id*/,
                              const Account& /*account*/) {
    return {};
  }

  // A login with an account that another node has granted. It gets its rights here, as soon as this
  // node knows as much as that one did; kPending calls `done` later.
  virtual Decision Confirm(Decision login, const Done& /*done*/) { return login; }
};

}  // namespace skein::auth

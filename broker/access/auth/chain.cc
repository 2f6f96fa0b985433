#include "broker/access/auth/chain.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/service_accounts.h"
#include "broker/access/tenants/names.h"
#include "broker/mqtt/utf8.h"

namespace skein::auth {
namespace {

using Kind = Decision::Kind;
using mqtt::ReasonCode;

uint64_t ProofIn(const ChainOptions& options, const Authenticator& authenticator) {
  const auto found = options.proofs.find(&authenticator);
  return found == options.proofs.end() ? 0 : found->second;
}

std::string_view TenantOfListener(const ChainOptions& options, std::string_view listener) {
  const auto found = options.tenants.find(listener);
  return found == options.tenants.end() ? std::string_view() : found->second;
}

// The proof of a stored credential differs if its authenticator has a TopicAuthority, so a reload
// that adds one ends the logins that nobody would ask about. A second call undoes the first.
uint64_t MarkIfAsking(const ChainOptions& options, uint64_t authenticator, uint64_t proof) {
  const bool marked = IsOfStoredCredential(proof) && options.authorities.contains(authenticator);
  return marked ? proof ^ authenticator : proof;
}

// Returns the listener's authenticator for which the login still holds, or null.
const Authenticator* FindAuthenticator(const ChainOptions& options, std::string_view listener,
                                       std::string_view user_name, uint64_t proof) {
  const auto found = options.listeners.find(listener);
  if (found == options.listeners.end()) return nullptr;
  user_name = tenants::OwnUserName(TenantOfListener(options, listener), user_name);
  for (const std::shared_ptr<Authenticator>& each : found->second) {
    const uint64_t own = ProofIn(options, *each);
    if (each->Excludes(user_name)) continue;
    if (proof == WithTenantIgnored(own)) return options.has_tenants() ? nullptr : each.get();
    if (proof == own || each->StillHolds(listener, user_name, MarkIfAsking(options, own, proof)))
      return each.get();
  }
  return nullptr;
}

// Returns true if the authenticator excludes a service account that this node has never listed. The
// account may be new, and another node may have the newer configuration.
bool IsUnheardAccount(const ChainOptions& options, uint64_t authenticator, std::string_view name) {
  const auto was_listed = [&](const std::string& pattern) {
    return options.history->Knows(CredentialHistory::KeyOf(pattern, 0));
  };
  for (const auto& [listener, authenticators] : options.listeners) {
    for (const std::shared_ptr<Authenticator>& each : authenticators) {
      if (ProofIn(options, *each) == authenticator && each->Excludes(name))
        return std::ranges::none_of(PatternsOfAccount(name), was_listed);
    }
  }
  return false;
}

// A stored will can name a listener that was renamed, or that only another node has: a listener's
// default name is its URL. All listeners then stand in for it.
std::vector<std::string_view> ListenersFor(const ChainOptions& options, std::string_view listener) {
  if (options.listeners.contains(listener)) return {listener};
  std::vector<std::string_view> all;
  for (const auto& [name, authenticators] : options.listeners)
    all.push_back(name);
  return all;
}

// A request that outlives the call.
class KeptRequest {
 public:
  explicit KeptRequest(const ConnectRequest& request)
      : client_id_(request.client_id),
        user_name_(request.user_name.value_or("")),
        password_(request.password.value_or("")),
        method_(request.method),
        data_(request.data),
        listener_(request.listener),
        address_(request.address),
        psk_identity_(request.psk_identity),
        request_(request) {
    request_.client_id = client_id_;
    if (request_.user_name.has_value()) request_.user_name = user_name_;
    if (request_.password.has_value()) request_.password = password_;
    // Devices send empty fields where nothing was configured.
    if (user_name_.empty() && password_.empty())
      request_.user_name = request_.password = std::nullopt;
    request_.method = method_;
    request_.data = data_;
    request_.listener = listener_;
    request_.address = address_;
    request_.psk_identity = psk_identity_;
    if (request.certificate == nullptr) return;
    certificate_ = *request.certificate;
    request_.certificate = &*certificate_;
  }
  KeptRequest(const KeptRequest&) = delete;

  const ConnectRequest& get() const { return request_; }

 private:
  std::string client_id_, user_name_, password_, method_, data_, listener_, address_, psk_identity_;
  std::optional<ClientCertificate> certificate_;
  ConnectRequest request_;
};

// One walk along a listener's authenticators. While one of them takes its time nothing here is
// touched; its answer goes on, on whatever thread it comes.
class Walk : public std::enable_shared_from_this<Walk> {
 public:
  using List = std::vector<std::shared_ptr<Authenticator>>;

  Walk(std::shared_ptr<const ChainOptions> options, const List& list, const ConnectRequest& request,
       Done done)
      : options_(std::move(options)), list_(list), request_(request), done_(std::move(done)) {}

  // Asks the next one and those after it.
  Decision Go(std::unique_ptr<Exchange>* exchange) {
    while (next_ < list_.size()) {
      Authenticator& authenticator = *list_[next_++];
      Decision decision = authenticator.Begin(request_.get(), Later(), exchange);
      if (decision.kind != Kind::kIgnore) return Checked(std::move(decision));
    }
    return Otherwise();
  }

  Done Later() {
    return [self = shared_from_this()](Decision decision) {
      if (decision.kind != Kind::kIgnore) {
        decision = self->Checked(std::move(decision));
      } else {
        std::unique_ptr<Exchange> none;
        decision = self->Go(&none);
        if (decision.kind == Kind::kPending) return;
        if (decision.kind == Kind::kContinue)
          decision =
              Decision::Deny(ReasonCode::kImplementationSpecificError,
                             "enhanced authentication has to be first in the listener's list");
      }
      self->done_(std::move(decision));
    };
  }

  // What is granted still has to fit the client. Call it once for each decision.
  Decision Checked(Decision decision) const {
    if (decision.kind != Kind::kAllow) return decision;
    std::string tenant = decision.grant.tenant;
    decision = Fitted(std::move(decision));
    if (decision.kind == Kind::kDeny && tenants::IsPath(tenant))
      decision.grant.tenant = std::move(tenant);
    return decision;
  }

 private:
  Decision Fitted(Decision decision) const {
    if (const char* why = SettleTenant(request_.get(), &decision.grant))
      return Decision::Deny(ReasonCode::kNotAuthorized, why);
    const std::string& user = decision.grant.user_name;
    const std::string& tenant = decision.grant.tenant;
    const std::string id = decision.grant.client_id.empty()
                               ? tenants::WholeClientId(tenant, request_.get().client_id)
                               : decision.grant.client_id;
    if (!mqtt::IsUtf8(user) || !mqtt::IsUtf8(id)) {
      return Decision::Deny(ReasonCode::kClientIdentifierNotValid,
                            "[MQTT-1.5.4-2] the credentials have a name that MQTT does not allow");
    }
    if (options_->bans != nullptr) {
      if (const char* why = options_->bans->Find(id, user, request_.get().address))
        return Decision::Deny(ReasonCode::kBanned, why);
    }
    if (options_->require_client_id && request_.get().client_id.empty() && !request_.get().again &&
        !request_.get().http) {
      return Decision::Deny(ReasonCode::kClientIdentifierNotValid,
                            "the client id is empty (security.require_client_id)");
    }
    if (options_->user_name_is_client_id && !user.empty() &&
        tenants::OwnUserName(tenant, user) != tenants::OwnClientId(tenant, id)) {
      return Decision::Deny(ReasonCode::kClientIdentifierNotValid,
                            "the client id is not the user name");
    }
    if (options_->accounts != nullptr && options_->accounts->IsReserved(id, user))
      return Decision::Deny(ReasonCode::kClientIdentifierNotValid, kClientIdReserved);
    if (options_->bans != nullptr && !request_.get().again) {
      if (const char* why = options_->bans->NoteConnect(id, user))
        return Decision::Deny(ReasonCode::kBanned, why);
    }
    decision.grant.owns_client_id =
        options_->session_keeps_user && !decision.grant.client_id.empty();
    decision.grant.any_session = !options_->session_keeps_user || decision.grant.owns_client_id;
    if (decision.grant.proof != kAnonymousProof) NameAuthenticator(&decision.grant);
    if (decision.grant.ignored_fields != 0) options_->on_ignored_fields(decision.grant);
    if (decision.grant.tenant_ignored)
      decision.grant.proof = WithTenantIgnored(decision.grant.proof);
    decision.grant.credential.proof = decision.grant.proof;
    if (const ClientCertificate* const certificate = request_.get().certificate)
      decision.grant.rules = WithCommonName(decision.grant.rules, certificate->common_name);
    return decision;
  }

  void NameAuthenticator(Grant* grant) const {
    const uint64_t own = ProofIn(*options_, *list_[next_ - 1]);
    grant->credential.authenticator = own;
    grant->proof = grant->proof == 0 ? own : MarkIfAsking(*options_, own, grant->proof);
    // A built-in user's rights change while it is connected, and a tenant's token can set them.
    const bool brings_rights = !grant->account && (grant->superuser || grant->rules != nullptr);
    grant->asks_about_topics = options_->authorities.contains(own) && !brings_rights;
    if (grant->asks_about_topics && !grant->tenant.empty()) grant->superuser = false;
  }

  Decision Otherwise() const {
    const ConnectRequest& request = request_.get();
    if (!request.method.empty()) {
      return Decision::Deny(ReasonCode::kBadAuthenticationMethod,
                            "[MQTT-4.12.0-1] no authenticator supports the method");
    }
    const bool nameless =
        request.user_name.has_value() ? request.user_name->empty() : !request.password.has_value();
    const bool open = request.listener_allows_anonymous &&
                      !options_->closed_to_anonymous.contains(request.listener);
    if (!nameless && (!list_.empty() || !open)) {
      return Decision::Deny(ReasonCode::kBadUserNameOrPassword,
                            list_.empty()                   ? "the listener has no authentication"
                            : request.user_name.has_value() ? kUnknownUser
                                                            : "a password without a user name");
    }
    if (!open) {
      return Decision::Deny(ReasonCode::kNotAuthorized,
                            "the listener does not allow anonymous clients");
    }
    Grant grant;
    grant.proof = kAnonymousProof;
    return Checked(Decision::Allow(std::move(grant)));
  }

  const std::shared_ptr<const ChainOptions> options_;  // owns list_
  const List& list_;
  const KeptRequest request_;
  const Done done_;
  size_t next_ = 0;
};

// A conversation whose outcome is checked like any other.
class CheckedExchange final : public Exchange {
 public:
  CheckedExchange(std::shared_ptr<Walk> walk, std::unique_ptr<Exchange> inner)
      : walk_(std::move(walk)), inner_(std::move(inner)) {}

  Decision Step(std::string_view data, const Done& done) override {
    return walk_->Checked(inner_->Step(data, [walk = walk_, done](Decision decision) {
      done(walk->Checked(std::move(decision)));
    }));
  }

 private:
  const std::shared_ptr<Walk> walk_;
  const std::unique_ptr<Exchange> inner_;
};

}  // namespace

const char* SettleTenant(const ConnectRequest& request, Grant* grant) {
  if (grant->tenant_ignored && request.among_tenants) return kNeedsReadTenant;
  const std::string_view of_listener = request.tenant;
  if (grant->tenant.empty() && !grant->account) grant->tenant = of_listener;
  if (!of_listener.empty() && grant->tenant != of_listener)
    return "the credentials are not for the listener's tenant";
  if (grant->tenant.empty() || grant->account) return nullptr;
  if (!tenants::IsPath(grant->tenant)) return "the credentials' tenant is no valid name";
  grant->user_name = tenants::WholeUserName(grant->tenant, grant->user_name);
  grant->client_id = tenants::WholeClientId(grant->tenant, grant->client_id);
  return nullptr;
}

std::vector<CredentialHistory::Key> CredentialKeysOf(const ChainOptions& options) {
  std::vector<CredentialHistory::Key> keys;
  std::set<const Authenticator*> visited;
  for (const auto& [listener, authenticators] : options.listeners) {
    for (const std::shared_ptr<Authenticator>& each : authenticators) {
      const uint64_t own = ProofIn(options, *each);
      keys.push_back(CredentialHistory::KeyOf(listener, own));
      if (!visited.insert(each.get()).second) continue;
      each->ForEachEntry([&](std::string_view user_name, uint64_t proof) {
        keys.push_back(CredentialHistory::KeyOf(user_name, MarkIfAsking(options, own, proof)));
      });
    }
  }
  return keys;
}

Chain::Chain(ChainOptions options)
    : options_(std::make_shared<const ChainOptions>(std::move(options))) {}

void Chain::Replace(ChainOptions options) {
  options_.Set(std::make_shared<const ChainOptions>(std::move(options)));
}

bool Chain::StillHolds(std::string_view listener, std::string_view user_name, uint64_t proof) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  if (proof == kAnonymousProof) return !options->closed_to_anonymous.contains(listener);
  return FindAuthenticator(*options, listener, user_name, proof) != nullptr;
}

bool Chain::IsRemoved(std::string_view user_name, bool listed) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  bool asked = false;
  for (const auto& [listener, list] : options->listeners) {
    const std::string_view own =
        tenants::OwnUserName(TenantOfListener(*options, listener), user_name);
    for (const auto& each : list) {
      if (!each->IsRemoved(user_name, listed)) return false;
      if (own != user_name && !each->IsRemoved(own, listed)) return false;  // a file has this name
      asked = true;
    }
  }
  return asked;
}

uint64_t Chain::AuthenticatorOf(std::string_view listener, std::string_view user_name,
                                uint64_t proof) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  for (const std::string_view each : ListenersFor(*options, listener)) {
    if (const Authenticator* const found = FindAuthenticator(*options, each, user_name, proof))
      return ProofIn(*options, *found);
  }
  return 0;
}

uint64_t Chain::OnlyAuthenticatorOf(std::string_view listener, bool built_in) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  const auto found = options->listeners.find(listener);
  if (found == options->listeners.end()) return 0;
  std::vector<uint64_t> proofs;
  for (const std::shared_ptr<Authenticator>& each : found->second) {
    const uint64_t proof = ProofIn(*options, *each);
    if (options->proofs_of_accounts.contains(proof) == built_in) proofs.push_back(proof);
  }
  return proofs.size() == 1 ? proofs.front() : 0;
}

std::shared_ptr<TopicAuthority> Chain::AuthorityOf(uint64_t proof) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  const auto found = options->authorities.find(proof);
  return found == options->authorities.end() ? nullptr : found->second;
}

Revocation Chain::RevocationOf(std::string_view own_name, const WillLogin& login) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  const auto has_had = [&](std::string_view name, uint64_t proof) {
    return options->history->Knows(CredentialHistory::KeyOf(name, proof));
  };
  const auto listeners = ListenersFor(*options, login.listener);
  const auto listener_has_had = [&](uint64_t what) {
    return has_had(login.listener, what) ||
           std::any_of(listeners.begin(), listeners.end(),
                       [&](std::string_view each) { return has_had(each, what); });
  };
  const uint64_t proof = login.credential.proof;
  const bool known = listener_has_had(login.credential.authenticator) &&
                     (IsOfStoredCredential(proof) ? has_had(own_name, proof)
                                                  : !IsUnheardAccount(*options, proof, own_name));
  const uint64_t known_anchor = listener_has_had(login.anchor) ? login.anchor : 0;
  const auto judge = [&](std::string_view listener) {
    const bool lacks = login.credential.authenticator != 0 &&
                       FindAuthenticator(*options, listener, own_name, proof) == nullptr;
    if (lacks && known) return Revocation::kCredential;
    const auto tls = options->tls.find(listener);
    const auto refuses = [&](uint64_t anchor) {
      return tls != options->tls.end() && tls->second(anchor, login.revocation_ids);
    };
    if (refuses(known_anchor)) return Revocation::kTls;
    return lacks || refuses(login.anchor) ? Revocation::kUnknown : Revocation::kNone;
  };
  Revocation found = Revocation::kNone;
  for (const std::string_view listener : listeners) {
    const Revocation here = judge(listener);
    if (here == Revocation::kNone) return here;
    found = std::max(found, here);
  }
  return found;
}

std::shared_ptr<const WatchedLogin> Chain::WatchAgain(std::string_view own_name,
                                                      const Credential& credential) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  for (const auto& [listener, authenticators] : options->listeners) {
    for (const std::shared_ptr<Authenticator>& each : authenticators) {
      if (ProofIn(*options, *each) == credential.authenticator)
        return each->WatchAgain(own_name, credential);
    }
  }
  return nullptr;
}

std::optional<Rights> Chain::RightsOf(std::string_view user_name) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  if (options->accounts == nullptr) return std::nullopt;
  std::optional<Rights> rights = options->accounts->RightsOf(user_name);
  if (rights) rights->asks_about_topics = options->accounts_ask_about_topics;
  return rights;
}

bool Chain::IsReserved(std::string_view client_id, std::string_view user_name) {
  const std::shared_ptr<Authenticator> accounts = options_.Get()->accounts;
  return accounts != nullptr && accounts->IsReserved(client_id, user_name);
}

Standing Chain::StandingOf(std::string_view user_name, std::string_view client_id,
                           const Account& account) {
  const std::shared_ptr<const ChainOptions> options = options_.Get();
  if (options->accounts == nullptr) return {};
  Standing standing = options->accounts->StandingOf(user_name, client_id, account);
  standing.rights.asks_about_topics = options->accounts_ask_about_topics;
  return standing;
}

Decision Chain::Confirm(Decision login, const Done& done) {
  const std::shared_ptr<Authenticator> accounts = options_.Get()->accounts;
  if (accounts != nullptr) return accounts->Confirm(std::move(login), done);
  return Decision::Deny(ReasonCode::kServerUnavailable, "this node has no built-in users");
}

Decision Chain::Begin(const ConnectRequest& request, const Done& done,
                      std::unique_ptr<Exchange>* exchange) {
  static const Walk::List kNobody;
  std::shared_ptr<const ChainOptions> options = options_.Get();
  if (options->admit && !request.again) {
    if (const char* why = options->admit(request.listener, request.address))
      return Decision::Deny(mqtt::ReasonCode::kConnectionRateExceeded, why);
  }
  if (options->bans != nullptr) {
    const char* why = request.among_tenants
                          ? options->bans->Find({}, {}, request.address)
                          : options->bans->Find(request.client_id, request.user_name.value_or(""),
                                                request.address);
    if (why != nullptr) return Decision::Deny(mqtt::ReasonCode::kBanned, why);
  }
  const auto found = options->listeners.find(request.listener);
  const Walk::List& list = found == options->listeners.end() ? kNobody : found->second;
  ConnectRequest placed = request;
  placed.tenant = TenantOfListener(*options, request.listener);  // the walk keeps the options
  auto walk = std::make_shared<Walk>(std::move(options), list, placed, done);
  Decision decision = walk->Go(exchange);
  if (*exchange != nullptr) {
    *exchange = std::make_unique<CheckedExchange>(std::move(walk), std::move(*exchange));
  }
  return decision;
}

}  // namespace skein::auth

#include "broker/server/security/security.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "broker/access/auth/certificate_authenticator.h"
#include "broker/access/auth/http_backend.h"
#include "broker/access/auth/password_file.h"
#include "broker/access/auth/psk_authenticator.h"
#include "broker/access/auth/psk_file.h"
#include "broker/access/auth/scram_file.h"
#include "broker/access/auth/token_authenticator.h"
#include "broker/access/users/authenticators.h"
#include "broker/base/kubernetes.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/net/pem_files.h"
#include "broker/net/tls_transport.h"
#include "broker/server/config/tenancy.h"
#include "broker/server/logins/web_server.h"
#include "broker/server/security/configured_bans.h"
#include "broker/server/security/file_remarks.h"
#include "broker/server/security/listener_tls.h"
#include "broker/server/security/token_options.h"

namespace skein::security {
namespace {

absl::Status At(const std::string& what, const absl::Status& status) {
  return absl::Status(status.code(), absl::StrCat(what, ": ", status.message()));
}

users::AccessConfig AccessConfigOf(const config::Config& config, auth::RulesPtr rules) {
  users::AccessConfig access_config{std::move(rules), {}};
  for (const config::Authenticator& each : config.authentication) {
    if (!each.uses_builtin_users()) continue;
    access_config.any_client_id |= LeavesClientIdOpen(each) && !config.user_name_is_client_id;
    for (const config::Listener& listener : config.listeners) {
      if (absl::c_linear_search(listener.authentication, each.name))
        access_config.listeners.push_back(listener.name);
    }
  }
  return access_config;
}

constexpr size_t kMaxKeyFileBytes = 1u << 20;

}  // namespace

Security::Security(const config::Config& config, catalog::Catalog* catalog, Logger* log,
                   uint64_t memory_bytes)
    : workers_(config.worker_threads, config.worker_queue, /*spare_thread=*/true),
      scram_secret_(auth::ScramFile::NewSecret()),
      clock_watch_(clocks_, log),
      log_(log),
      kubernetes_account_(config.cluster_kubernetes_account),
      bans_(std::make_shared<auth::Bans>(clocks_.wall)),
      users_(std::make_shared<users::Directory>(
          catalog, users::FitToMemory({config.max_users, config.max_user_bytes}, memory_bytes))),
      external_(config.worker_queue, log, clocks_),
      memory_bytes_(memory_bytes) {}

Security::~Security() = default;

absl::StatusOr<Security::Door> Security::MakeDoor(const config::Listener& listener,
                                                  const Door* previous) {
  Door door;
  for (const std::string& text : listener.proxy_from) {
    const auto range = AddressRange::Parse(text);
    if (!range.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("proxy_from: '", text, "' is no address or range, 192.0.2.0/24"));
    }
    door.proxy_from.push_back(*range);
  }
  door.rates = previous == nullptr ? std::make_shared<auth::ConnectionRates>() : previous->rates;
  door.rate_options = {listener.connection_rate, listener.connection_rate_per_source, cache_bytes_};
  if (listener.websocket() || listener.http())
    door.forwarded_from = *ParseRanges(listener.forwarded_from);
  if (listener.http())
    door.http = std::make_shared<const http::ListenerOptions>(
        http::ListenerOptions{listener.origins, door.forwarded_from, listener.trusts_local()});
  if (listener.websocket()) {
    net::WebSocketOptions options;
    options.max_message_bytes = listener.max_message_bytes;
    options.paths = listener.paths;
    options.origins = listener.origins;
    options.forwarded_from = door.forwarded_from;
    door.websocket = std::make_shared<const net::WebSocketOptions>(std::move(options));
  }
  if (listener.tls()) {
    const net::TlsContext* const old = previous == nullptr ? nullptr : previous->tls.get();
    ASSIGN_OR_RETURN(door.preshared_keys, auth::ReadPskFile(listener.psk_file, &remarks_));
    net::TlsOptions options = TlsOptionsOf(listener, door.preshared_keys);
    options.session_cache_bytes = std::min<size_t>(options.session_cache_bytes, cache_bytes_);
    ASSIGN_OR_RETURN(door.tls, net::TlsContext::Load(options, old));
  }
  return door;
}

absl::StatusOr<std::shared_ptr<auth::Authenticator>> Security::MakeAuthenticator(
    config::Authenticator authenticator, const std::string& secrets_dir) {
  RETURN_IF_ERROR(logins::ResolveSecrets(connectors::SecretsIn(secrets_dir), &authenticator));
  if (authenticator.type == config::AuthenticatorType::kPostgres) {
    RETURN_IF_ERROR(ReadTls(authenticator).status());
    const auth::PasswordCheck check(&workers_, &passwords_,
                                    static_cast<int>(authenticator.remember_seconds),
                                    "postgres: too many logins at once");
    return external_.MakePostgres(authenticator, check, &remarks_.warnings);
  }
  const users::LoginOptions login{authenticator.key_is_client_id, authenticator.unknown_user_denied,
                                  authenticator.serves_when_unsure};
  if (authenticator.type == config::AuthenticatorType::kBuiltin) {
    return users::MakePasswordLogin(
        users_.get(), login,
        {&workers_, &passwords_, static_cast<int>(authenticator.remember_seconds),
         "built-in users: too many logins at once"});
  }
  if (authenticator.type == config::AuthenticatorType::kCertificate) {
    auth::CertificateOptions options;
    options.from = static_cast<auth::CertificateOptions::From>(authenticator.from);
    options.client_id_must_match = authenticator.client_id_must_match;
    std::shared_ptr<auth::Authenticator> made =
        std::make_shared<auth::CertificateAuthenticator>(options);
    return authenticator.registered ? users::MakeRegisteredLogin(users_.get(), login, made) : made;
  }
  if (authenticator.type == config::AuthenticatorType::kScramFile) {
    if (scram_secret_.empty()) return absl::InternalError("no random numbers");
    return auth::ScramFile::Load({authenticator.file, scram_secret_});
  }
  if (authenticator.type == config::AuthenticatorType::kJwt ||
      authenticator.type == config::AuthenticatorType::kKubernetes)
    return MakeTokens(authenticator);
  if (authenticator.type == config::AuthenticatorType::kHttp) return MakeHttp(authenticator);
  auth::PasswordFileOptions options;
  options.file = authenticator.file;
  options.unknown_user_denied = authenticator.unknown_user_denied;
  options.remember_seconds = static_cast<int>(authenticator.remember_seconds);
  return auth::PasswordFile::Load(options, &workers_, &passwords_, &remarks_);
}

absl::StatusOr<std::shared_ptr<auth::Authenticator>> Security::MakePsk(
    const config::Authenticator& given, const config::Config& config, const Loaded& loaded) {
  std::vector<PresharedKeysPtr> keys;
  for (size_t i = 0; i < loaded.doors.size(); ++i) {
    const Door* const door = loaded.doors[i].get();
    if (door != nullptr && door->preshared_keys != nullptr &&
        absl::c_linear_search(config.listeners[i].authentication, given.name))
      keys.push_back(door->preshared_keys);
  }
  std::shared_ptr<auth::Authenticator> made =
      std::make_shared<auth::PskAuthenticator>(std::move(keys), given.client_id_must_match);
  const users::LoginOptions login{.serves_when_unsure = given.serves_when_unsure};
  return given.registered ? users::MakeRegisteredLogin(users_.get(), login, made) : made;
}

absl::StatusOr<std::shared_ptr<const PemTexts>> Security::ReadTls(
    const config::Authenticator& given) {
  ASSIGN_OR_RETURN(auto texts, net::ReadPemFiles({given.ca_file, given.cert_file, given.key_file}));
  next_tls_[given.name] = texts.expiry;
  return std::make_shared<const PemTexts>(std::move(texts));
}

absl::StatusOr<std::shared_ptr<auth::KeySource>> Security::MakeKeys(
    const config::Authenticator& given) {
  const bool of_pods = given.type == config::AuthenticatorType::kKubernetes;
  if (!given.jwks_url.empty() || of_pods) {
    ASSIGN_OR_RETURN(const auto tls, ReadTls(given));
    auth::KeyUrl url;
    url.url = given.jwks_url;
    url.tls = tls;
    if (url.url.empty()) {
      const std::string api = KubernetesApi();
      if (api.empty()) {
        remarks_.warnings.push_back("authentication '" + given.name +
                                    "': it admits nobody outside a pod; KUBERNETES_SERVICE_HOST "
                                    "and KUBERNETES_SERVICE_PORT are not set");
        return std::make_shared<auth::KeySource>(nullptr);
      }
      url.url = api + "/openid/v1/jwks";
      url.account = kubernetes_account_;
    }
    url.refresh_ms = TimeMs{given.refresh_seconds} * 1'000;
    url.max_age_ms = TimeMs{given.max_key_age_seconds} * 1'000;
    url.timeout_ms = given.timeout_ms;
    const auto known = keys_.find(given.name);
    return std::make_shared<auth::KeySource>(std::move(url), fetcher_, log_, clocks_.steady,
                                             known == keys_.end() ? nullptr : known->second.get());
  }
  const std::string& file = !given.jwks_file.empty()         ? given.jwks_file
                            : !given.public_key_file.empty() ? given.public_key_file
                                                             : given.secret_file;
  ASSIGN_OR_RETURN(auto text, given.secret_file.empty() ? ReadText(file, kMaxKeyFileBytes)
                                                        : ReadFile(file, kMaxKeyFileBytes));
  auto keys = !given.jwks_file.empty()         ? auth::TokenKeys::FromJwks(text)
              : !given.public_key_file.empty() ? auth::TokenKeys::FromPem(text)
                                               : auth::TokenKeys::FromSecret(DecodeSecret(text));
  if (!keys.ok()) return At(file, keys.status());
  return std::make_shared<auth::KeySource>(std::move(*keys));
}

absl::StatusOr<std::shared_ptr<auth::Authenticator>> Security::MakeTokens(
    const config::Authenticator& given) {
  ASSIGN_OR_RETURN(std::shared_ptr<auth::KeySource> keys, MakeKeys(given));
  next_keys_[given.name] = keys;
  auth::TokenAuthenticatorOptions options = TokenOptionsOf(given);
  options.cache_bytes = cache_bytes_;
  return std::make_shared<auth::TokenAuthenticator>(std::move(options), std::move(keys), &workers_,
                                                    clocks_);
}

absl::StatusOr<std::shared_ptr<auth::Authenticator>> Security::MakeHttp(
    const config::Authenticator& given) {
  ASSIGN_OR_RETURN(auth::HttpBackendOptions options, logins::HttpOptionsOf(given));
  ASSIGN_OR_RETURN(options.tls, ReadTls(given));
  options.cache_bytes = cache_bytes_;
  options.watching = external_.WatchingOf(given);
  return std::make_shared<auth::HttpBackend>(std::move(options), fetcher_, log_, clocks_);
}

absl::Status Security::AddAuthority(config::Authenticator given, const std::string& secrets_dir,
                                    Loaded* loaded) {
  if (given.acl_url.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(logins::ResolveSecrets(connectors::SecretsIn(secrets_dir), &given));
  ASSIGN_OR_RETURN(auth::HttpBackendOptions options, logins::HttpOptionsOf(given));
  ASSIGN_OR_RETURN(options.tls, ReadTls(given));
  loaded->authorities[logins::ProofOf(given)] = std::make_shared<auth::HttpAuthority>(
      auth::HttpAuthority::Options{options.RequestTo(given.acl_url), options.dialect,
                                   TimeMs{given.acl_cache_seconds} * 1'000},
      topic_fetcher_, log_, clocks_);
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<auth::KeySource>> Security::MakeOperatorKeys(
    const config::Config& config) {
  if (config.oidc_issuer.empty()) return nullptr;
  ASSIGN_OR_RETURN(auto texts, net::ReadPemFiles({config.oidc_ca_file, "", ""}));
  auth::KeyUrl url;
  url.issuer = config.oidc_issuer;
  url.url = absl::StrCat(absl::StripSuffix(url.issuer, "/"), "/.well-known/openid-configuration");
  url.tls = std::make_shared<const PemTexts>(std::move(texts));
  return std::make_shared<auth::KeySource>(url, fetcher_, log_, clocks_.steady,
                                           operator_keys_.get());
}

void Security::Tick() {
  if (operator_keys_ != nullptr) operator_keys_->Tick();
  clock_watch_.Tick();
  users_->census().Settle();
  if (users_->tenants().used()) {
    for (const std::string& warning : std::exchange(first_tenant_warnings_, {}))
      log_->Log(LogLevel::kWarn, "config.warning", {{"text", warning}});
  }
  for (const std::string& warning : users_->TakeWarnings())
    log_->Log(LogLevel::kWarn, "users.warning", {{"text", warning}});
  for (const auto& [name, keys] : keys_)
    keys->Tick();
}

std::shared_ptr<const Security::Door> Security::KeepDoor(const config::Listener& listener,
                                                         std::shared_ptr<const Door> previous) {
  if (previous == nullptr || previous->tls == nullptr) return previous;
  Remarks repeated;
  const PresharedKeysPtr keys =
      auth::ReadPskFile(listener.psk_file, &repeated).value_or(previous->preshared_keys);
  auto context = previous->tls->ReloadClientChecks(TlsOptionsOf(listener, keys));
  if (!context.ok()) return previous;
  auto door = std::make_shared<Door>(*previous);
  door->tls = *std::move(context);
  door->preshared_keys = keys;
  return door;
}

Security::Loaded Security::Read(const config::Config& config) {
  cache_bytes_ = CacheBytesOf(ClientMemoryOf(config.limits.max_client_memory, memory_bytes_));
  Loaded loaded;
  next_keys_.clear();
  next_tls_ = tls_;
  remarks_ = RemarksOnFiles(config);
  for (size_t i = 0; i < config.listeners.size(); ++i) {
    const config::Listener& listener = config.listeners[i];
    const std::shared_ptr<const Door> previous = DoorOf(i);
    absl::StatusOr<Door> door = MakeDoor(listener, previous.get());
    if (!door.ok())
      loaded.mistakes.push_back(At("listener '" + listener.name + "'", door.status()));
    loaded.doors.push_back(door.ok() ? std::make_shared<const Door>(*std::move(door))
                                     : KeepDoor(listener, previous));
  }
  for (const config::Authenticator& each : config.authentication) {
    auto made = each.type == config::AuthenticatorType::kPsk
                    ? MakePsk(each, config, loaded)
                    : MakeAuthenticator(each, config.secrets_dir);
    const absl::Status asks = AddAuthority(each, config.secrets_dir, &loaded);
    if (made.ok() && !asks.ok()) made = asks;
    if (made.ok()) {
      loaded.authenticators[each.name] = *std::move(made);
      continue;
    }
    loaded.mistakes.push_back(At("authentication '" + each.name + "'", made.status()));
    if (authenticators_.contains(each.name))
      loaded.authenticators[each.name] = authenticators_.at(each.name);
    if (const auto known = authorities_.find(logins::ProofOf(each)); known != authorities_.end())
      loaded.authorities.insert(*known);
  }
  const auto keys = MakeOperatorKeys(config);
  if (!keys.ok()) loaded.mistakes.push_back(At("admin.oidc", keys.status()));
  loaded.operator_keys = keys.value_or(operator_keys_);
  loaded.rules = config::LoadNodeRules(config, rule_files_, &remarks_);
  for (const absl::Status& mistake : loaded.rules.mistakes)
    loaded.mistakes.push_back(At("authorization", mistake));
  return loaded;
}

absl::Status Security::LoadBans(const config::Config& config) {
  auth::Bans::Options options = BanOptionsOf(config);
  options.max_watched_bytes = cache_bytes_;
  return bans_->Configure(options, BansOf(config));
}

absl::Status Security::Load(const config::Config& config) {
  Loaded loaded = Read(config);
  if (!loaded.mistakes.empty()) return loaded.mistakes.front();
  if (const absl::Status status = LoadBans(config); !status.ok()) return At("bans", status);
  for (const auto& [file, rules] : loaded.rules.files)
    WarnOfRules(config, file, *rules, &remarks_.warnings);
  for (size_t i = 0; i < loaded.doors.size(); ++i) {
    if (loaded.doors[i]->tls == nullptr) continue;
    for (const std::string& warning : loaded.doors[i]->tls->warnings())
      remarks_.warnings.push_back("listener '" + config.listeners[i].name + "': " + warning);
  }
  for (const std::string& warning : remarks_.warnings) {
    if (log_ != nullptr) log_->Log(LogLevel::kWarn, "config.warning", {{"text", warning}});
  }
  Install(config, std::move(loaded));
  KeepHistoryIn(history_dir_);
  return absl::OkStatus();
}

std::vector<std::string> Security::Refresh(const config::Config& config) {
  Loaded loaded = Read(config);
  std::vector<std::string> mistakes;
  for (const absl::Status& mistake : loaded.mistakes)
    mistakes.emplace_back(mistake.message());
  Install(config, std::move(loaded));
  KeepHistoryIn(history_dir_);
  return mistakes;
}

void Security::Install(const config::Config& config, Loaded loaded) {
  passwords_.SetBytes(cache_bytes_);
  external_.Install(config, loaded.authenticators);
  operator_keys_ = std::move(loaded.operator_keys);
  keys_.swap(next_keys_);
  tls_.swap(next_tls_);
  expiries_.clear();
  for (const config::Authenticator& each : config.authentication) {
    if (!each.ca_file.empty() || !each.cert_file.empty())
      AddExpiry(tls_[each.name], "authentication[" + each.name + "].", &expiries_);
  }
  for (size_t i = 0; i < loaded.doors.size(); ++i) {
    if (loaded.doors[i]->tls == nullptr) continue;
    const std::string& name = config.listeners[i].name;
    TlsExpiry expiry = loaded.doors[i]->tls->expiry();
    if (expiry.certificate) expiries_[name] = *std::exchange(expiry.certificate, std::nullopt);
    AddExpiry(expiry, "listeners[" + name + "].", &expiries_, "client_ca_file");
  }
  auth::ChainOptions chain;
  chain.bans = bans_;
  chain.accounts = users_;
  chain.accounts_ask_about_topics = absl::c_none_of(config.authentication, [](const auto& each) {
    return each.uses_builtin_users() && each.acl_url.empty();
  });
  chain.has_tenants = [users = users_] { return users->tenants().used().load(); };
  users_->set_serves_when_unsure(absl::c_any_of(config.authentication, [](const auto& each) {
    return each.uses_builtin_users() && each.serves_when_unsure;
  }));
  chain.admit = AdmitProxied(config, loaded.doors);
  chain.user_name_is_client_id = config.user_name_is_client_id;
  chain.require_client_id = config.require_client_id;
  chain.session_keeps_user = config.session_keeps_user;
  for (const config::Listener& listener : config.listeners) {
    if (!listener.tenant.empty()) chain.tenants[listener.name] = listener.tenant;
    if (!listener.allow_anonymous) chain.closed_to_anonymous.insert(listener.name);
    auto& authenticators = chain.listeners[listener.name];
    for (const std::string& name : listener.authentication)
      authenticators.push_back(loaded.authenticators.at(name));
  }
  for (const config::Authenticator& each : config.authentication) {
    chain.proofs[loaded.authenticators.at(each.name).get()] = logins::ProofOf(each);
    if (each.uses_builtin_users()) chain.proofs_of_accounts.insert(logins::ProofOf(each));
  }
  chain.authorities = authorities_ = std::move(loaded.authorities);
  chain.on_ignored_fields = logins::WarnOfIgnoredFields(log_);
  tenants::Configured configured{config.tenants_root};
  for (const auto& [listener, tenant] : chain.tenants)
    configured.of_listeners.insert(tenant);
  for (const tenants::Spec& tenant : config.tenant_list)
    configured.listed[tenant.name] = tenant;
  users_->tenants().Configure(std::move(configured));
  first_tenant_warnings_ = config::WarningsForFirstTenant(config);
  rules_ = std::move(loaded.rules.node);
  users_->set_access_config(AccessConfigOf(config, rules_));
  rule_files_ = std::move(loaded.rules.files);
  NoteCredentials(config, loaded, &chain);
  chain_.Replace(std::move(chain));
  authenticators_ = std::move(loaded.authenticators);
  MutexLock lock(mutex_);
  doors_ = std::move(loaded.doors);
}

auth::AdmitSource Security::AdmitProxied(const config::Config& config,
                                         const std::vector<std::shared_ptr<const Door>>& doors) {
  std::map<std::string, std::shared_ptr<auth::ConnectionRates>, std::less<>> proxied;
  for (size_t i = 0; i < doors.size(); ++i) {
    doors[i]->rates->Configure(doors[i]->rate_options);
    if (doors[i]->proxied() && doors[i]->rate_options.per_source > 0)
      proxied[config.listeners[i].name] = doors[i]->rates;
  }
  if (proxied.empty()) return {};
  return [this, proxied = std::move(proxied)](std::string_view listener,
                                              std::string_view address) -> const char* {
    const auto found = proxied.find(listener);
    const std::optional<IpBytes> source = ParseIp(address);
    if (found == proxied.end() || !source.has_value()) return nullptr;
    return found->second->AdmitSource(*source, clock_.Now());
  };
}

std::shared_ptr<const Security::Door> Security::DoorOf(size_t listener) const {
  MutexLock lock(mutex_);
  return listener < doors_.size() ? doors_[listener] : nullptr;
}

shard::clients::MakeTransport Security::TransportOf(size_t listener) {
  const std::shared_ptr<const Door> now = DoorOf(listener);
  // Which layers there are does not change while the node runs.
  if (now == nullptr || (now->tls == nullptr && now->websocket == nullptr && now->http == nullptr &&
                         now->proxy_from.empty()))
    return {};
  return [this, listener](int fd) {
    const std::shared_ptr<const Door> door = DoorOf(listener);
    std::unique_ptr<net::Transport> transport;
    if (!door->proxy_from.empty()) transport = net::MakeProxyTransport(fd);
    if (door->tls != nullptr)
      transport = net::MakeTlsTransport(door->tls, std::move(transport), fd);
    if (door->websocket != nullptr)
      transport = net::MakeWebSocketTransport(door->websocket, std::move(transport), fd);
    if (door->http != nullptr)
      transport = http::MakeHttpTransport(door->http, std::move(transport), fd);
    return transport;
  };
}

shard::clients::Refusal Security::Refuse(uint16_t listener, const net::PeerAddress& peer,
                                         TimeMs now) {
  const std::shared_ptr<const Door> door = DoorOf(listener);
  if (door == nullptr) return {};
  if (const char* why = door->rates->AdmitAny(now)) return {why, ShedReason::kConnectionRate};
  // The source of a load balancer's connection shows later, see AdmitProxied().
  if (door->proxy_from.empty()) {
    if (!peer.known() || door->IsForwarder(peer.bytes())) return {};
    return {door->rates->AdmitSource(peer.bytes(), now), ShedReason::kSourceRate};
  }
  if (peer.known() && AnyContains(door->proxy_from, peer.bytes())) return {};
  return {"not one of the listener's load balancers (proxy_from)", ShedReason::kNotALoadBalancer};
}

bool Security::Revoked(uint16_t listener, const net::Transport& client) {
  const std::shared_ptr<const Door> door = DoorOf(listener);
  return door != nullptr && door->tls != nullptr && client.RevokedBy(*door->tls);
}

void Security::NoteCredentials(const config::Config& config, const Loaded& loaded,
                               auth::ChainOptions* chain) {
  std::vector<auth::CredentialHistory::Key> keys = auth::CredentialKeysOf(*chain);
  for (size_t i = 0; i < loaded.doors.size(); ++i) {
    const std::shared_ptr<const net::TlsContext>& tls = loaded.doors[i]->tls;
    if (tls == nullptr) continue;
    const std::string& listener = config.listeners[i].name;
    chain->tls[listener] = [tls](uint64_t anchor, auto ids) { return tls->Revokes(anchor, ids); };
    for (const uint64_t anchor : tls->anchors())
      keys.push_back(auth::CredentialHistory::KeyOf(listener, anchor));
  }
  history_->SetPresent(std::move(keys));
  chain->history = history_;
}

void Security::KeepHistoryIn(const std::string& data_dir) {
  history_dir_ = data_dir;
  if (data_dir.empty()) return;
  const absl::Status kept =
      history_->KeepIn(absl::StrCat(data_dir, "/", AsAbsl(kCredentialHistoryFile)));
  if (!std::exchange(history_fails_, !kept.ok()) && !kept.ok() && log_ != nullptr)
    log_->Log(LogLevel::kWarn, "credential_history.failed", {{"error", kept}});
}

}  // namespace skein::security

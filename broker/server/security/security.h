// Who may come in and what they may do, built from the configuration.
//
// Purpose: certificates, WebSocket rules, load balancers, authenticators and access rules of a
// node; replaced at one moment. Owner and thread: main makes and reloads it; shards
// use what it hands out. It outlives the broker. Errors: Load() says which file is wrong and why;
// nothing has changed then.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/bans.h"
#include "broker/access/auth/chain.h"
#include "broker/access/auth/connection_rates.h"
#include "broker/access/auth/fetcher.h"
#include "broker/access/auth/http_authority.h"
#include "broker/access/auth/key_source.h"
#include "broker/access/auth/password_file.h"
#include "broker/access/auth/rules_file.h"
#include "broker/access/auth/topic_answers.h"
#include "broker/access/auth/worker_pool.h"
#include "broker/access/users/directory.h"
#include "broker/base/address_range.h"
#include "broker/base/cache_bytes.h"
#include "broker/base/clocks.h"
#include "broker/base/log.h"
#include "broker/net/clock.h"
#include "broker/net/clock_watch.h"
#include "broker/net/proxy_header.h"
#include "broker/net/tls_context.h"
#include "broker/net/websocket.h"
#include "broker/server/config/config.h"
#include "broker/server/config/node_rules.h"
#include "broker/server/http_listener/http_transport.h"
#include "broker/server/logins/external_logins.h"
#include "broker/server/security/expiries.h"
#include "broker/shard/clients/listeners.h"

namespace skein::security {

class Security final : public shard::clients::ConnectionFilter {
 public:
  // log: hears of back ends that fail; may be null. memory_bytes: what the process may have.
  Security(const config::Config& config, catalog::Catalog* catalog, Logger* log,
           uint64_t memory_bytes = 0);
  ~Security() override;

  // Reads all files that the configuration names and takes it over; or leaves everything as it is.
  absl::Status Load(const config::Config& config);
  // The part of Load() that needs no file.
  absl::Status LoadBans(const config::Config& config);
  // Reads the files of the configuration that is in force again. An authenticator, a listener's
  // certificates or the rules stay as they are if their own files have a mistake. Returns those.
  std::vector<std::string> Refresh(const config::Config& config);

  // No answer comes after this: to be called while the shards are still there.
  void Stop() {
    external_.Stop();
    fetcher_->Stop();
    topic_fetcher_->Stop();
    workers_.Stop();
  }
  // About once a second, by main: keys that are to be fetched again, a clock that was set.
  void Tick();
  // Reads the history of credentials from the data directory, and writes it there after each
  // change. It logs an error, and tries again at the next call. On main.
  void KeepHistoryIn(const std::string& data_dir);
  // Any thread.
  TimeMs clock_ahead() const { return clock_watch_.ahead(); }

  auth::Authenticator* authenticator() { return &chain_; }
  // Logins that were refused since security.worker_queue others waited. Any thread.
  uint64_t refused_logins() const { return workers_.refused(); }
  users::Directory* users() const { return users_.get(); }
  logins::ExternalLogins& external_logins() { return external_; }
  const logins::ExternalLogins& external_logins() const { return external_; }
  // Those of admin.oidc.issuer; null without one. On main.
  std::shared_ptr<auth::KeySource> operator_keys() const { return operator_keys_; }
  auth::Bans* bans() { return bans_.get(); }
  // Of the last Load(), which has logged the warnings.
  const Remarks& remarks() const { return remarks_; }
  // Null: no rules.
  auth::RulesPtr rules() const { return rules_; }
  // For the listener of that index. Empty: plain TCP.
  shard::clients::MakeTransport TransportOf(size_t listener);

  shard::clients::Refusal Refuse(uint16_t listener, const net::PeerAddress& peer,
                                 TimeMs now) override;
  bool Revoked(uint16_t listener, const net::Transport& client) override;

  // Of listeners and authenticators. On main.
  const Expiries& expiries() const { return expiries_; }

 private:
  // What one listener's connections are made with.
  struct Door {
    std::shared_ptr<const net::TlsContext> tls;              // null: no TLS
    PresharedKeysPtr preshared_keys;                         // null: none
    std::shared_ptr<const net::WebSocketOptions> websocket;  // null: no WebSocket
    std::shared_ptr<const http::ListenerOptions> http;       // null: no HTTP
    std::vector<AddressRange> forwarded_from;                // of either
    std::vector<AddressRange> proxy_from;                    // empty: no PROXY header
    // The client's address is not the socket's, and shows later.
    bool IsForwarder(const IpBytes& peer) const { return AnyContains(forwarded_from, peer); }
    bool proxied() const { return !proxy_from.empty() || !forwarded_from.empty(); }
    std::shared_ptr<auth::ConnectionRates> rates;  // kept over reloads
    auth::ConnectionRates::Options rate_options;
  };
  using Authenticators = std::map<std::string, std::shared_ptr<auth::Authenticator>>;
  using Authorities = decltype(auth::ChainOptions::authorities);
  // What the files say; for one with a mistake, what is in force.
  struct Loaded {
    std::vector<std::shared_ptr<const Door>> doors;
    Authenticators authenticators;
    Authorities authorities;
    config::NodeRules rules;
    std::shared_ptr<auth::KeySource> operator_keys;
    std::vector<absl::Status> mistakes;
  };

  Loaded Read(const config::Config& config);
  void Install(const config::Config& config, Loaded loaded);
  // Gives the chain the listeners' TLS rules, and adds all of its credentials to the history.
  void NoteCredentials(const config::Config& config, const Loaded& loaded,
                       auth::ChainOptions* chain);
  // The listener's revocation lists and pre-shared keys act also when its own certificates cannot
  // be read.
  static std::shared_ptr<const Door> KeepDoor(const config::Listener& listener,
                                              std::shared_ptr<const Door> previous);
  absl::StatusOr<Door> MakeDoor(const config::Listener& listener, const Door* previous);
  // loaded: has the doors already.
  absl::StatusOr<std::shared_ptr<auth::Authenticator>> MakePsk(const config::Authenticator& given,
                                                               const config::Config& config,
                                                               const Loaded& loaded);
  absl::StatusOr<std::shared_ptr<auth::Authenticator>> MakeAuthenticator(
      config::Authenticator authenticator, const std::string& secrets_dir);
  absl::StatusOr<std::shared_ptr<auth::KeySource>> MakeOperatorKeys(const config::Config& config);
  auth::AdmitSource AdmitProxied(const config::Config& config,
                                 const std::vector<std::shared_ptr<const Door>>& doors);
  std::shared_ptr<const Door> DoorOf(size_t listener) const;
  absl::StatusOr<std::shared_ptr<auth::Authenticator>> MakeTokens(
      const config::Authenticator& authenticator);
  absl::StatusOr<std::shared_ptr<auth::KeySource>> MakeKeys(
      const config::Authenticator& authenticator);
  absl::StatusOr<std::shared_ptr<auth::Authenticator>> MakeHttp(
      const config::Authenticator& authenticator);
  // Does nothing for an authenticator without acl_url.
  absl::Status AddAuthority(config::Authenticator given, const std::string& secrets_dir,
                            Loaded* loaded);
  // What an authenticator's requests trust and show.
  absl::StatusOr<std::shared_ptr<const PemTexts>> ReadTls(const config::Authenticator& given);

  auth::WorkerPool workers_;
  auth::PasswordMemory passwords_;
  const std::string scram_secret_;  // for users that are not there: the same over reloads
  const net::Clock clock_;
  const Clocks clocks_{[this] { return clock_.Now(); }, net::Clock::Wall};
  net::ClockWatch clock_watch_;
  Logger* const log_;
  const std::string kubernetes_account_;
  const std::shared_ptr<auth::Fetcher> fetcher_ = std::make_shared<auth::Fetcher>();
  const std::shared_ptr<auth::Fetcher> topic_fetcher_ = std::make_shared<auth::Fetcher>(
      auth::HttpAuthority::kMaxWaiting, auth::TopicAnswers::kMaxInFlight);
  // By the name of their authenticator; main's alone.
  std::map<std::string, std::shared_ptr<auth::KeySource>> keys_, next_keys_;
  std::map<std::string, TlsExpiry> tls_, next_tls_;  // the same
  Expiries expiries_;
  const std::shared_ptr<auth::Bans> bans_;
  const std::shared_ptr<users::Directory> users_;
  logins::ExternalLogins external_;
  std::shared_ptr<auth::KeySource> operator_keys_;
  const std::shared_ptr<auth::CredentialHistory> history_ =
      std::make_shared<auth::CredentialHistory>();
  std::string history_dir_;  // empty: the history is only in memory
  bool history_fails_ = false;
  const uint64_t memory_bytes_;
  uint64_t cache_bytes_ = kUnlimitedCache;  // of each cache that Read() makes
  auth::Chain chain_{{}};
  auth::RulesPtr rules_;
  Authenticators authenticators_;
  Authorities authorities_;
  config::RuleFiles rule_files_;
  Remarks remarks_;
  std::vector<std::string> first_tenant_warnings_;  // not logged yet; main's alone
  mutable Mutex mutex_;
  std::vector<std::shared_ptr<const Door>> doors_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::security

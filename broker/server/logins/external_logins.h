// What the authenticators that ask other systems keep over reloads.
//
// Purpose: for each of them the watch of its open logins, and two threads that recheck those with
// the authenticator in force. So a reload disconnects nobody. Owner and thread: Security, on main;
// the const methods on any.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "broker/server/logins/postgres_logins.h"

namespace skein::logins {

// Replaces ${secret:NAME} in the URLs, password and headers.
absl::Status ResolveSecrets(const connectors::ReadSecret& read, config::Authenticator* given);

class ExternalLogins {
 public:
  using Authenticators = std::map<std::string, std::shared_ptr<auth::Authenticator>>;
  using RecheckTopics = std::function<void(const auth::TopicRecheck&)>;

  // log may be null if no client logs in.
  ExternalLogins(size_t max_waiting, Logger* log, Clocks clocks)
      : max_waiting_(max_waiting), log_(log), clocks_(std::move(clocks)) {}
  ~ExternalLogins() { Stop(); }

  auth::Watching WatchingOf(const config::Authenticator& given);
  // Does not connect to the database.
  absl::StatusOr<std::shared_ptr<auth::Authenticator>> MakePostgres(
      const config::Authenticator& given, auth::PasswordCheck check,
      std::vector<std::string>* warnings);
  // These are in force from now on.
  void Install(const config::Config& config, const Authenticators& authenticators);
  void OnRecheck(RecheckTopics tell_shards) { recheck_topics_.Set(std::move(tell_shards)); }
  // Once a second. Returns true if logins have been revoked or extended.
  bool Tick();
  void Stop();

  std::map<std::string, auth::LoginWatch::Figures> figures() const;
  // Returns null if no authenticator of the type postgres has that name.
  std::shared_ptr<PostgresLogins> FindDatabase(const std::string& name) const;
  // LoginWatch::Hurry() of one authenticator, or of all for the name "*". It also outdates the
  // answers about topics.
  absl::StatusOr<size_t> Recheck(const std::string& name, const std::string& user_name) const;

 private:
  struct Watched {
    std::shared_ptr<auth::LoginWatch> watch;
    std::shared_ptr<auth::LoginSource> source;
  };

  void RunRechecks(const std::string& name, auth::Patience patience);

  const size_t max_waiting_;
  Logger* const log_;
  const Clocks clocks_;
  std::atomic<bool> stopping_ = false;
  auth::Revocations revocations_;
  // One type cannot read the questions of another.
  std::map<std::pair<std::string, config::AuthenticatorType>, std::shared_ptr<auth::LoginWatch>>
      watches_;
  std::vector<std::shared_ptr<PostgresLogins>> databases_;  // replaced ones finish their logins
  Guarded<std::map<std::string, Watched>> in_force_;
  Guarded<std::map<std::string, uint64_t>> asking_;  // the proofs of those with an acl_url
  Guarded<RecheckTopics> recheck_topics_;
  std::map<std::pair<std::string, auth::Patience>, std::thread> threads_;
};

}  // namespace skein::logins

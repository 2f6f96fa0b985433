// The built-in users of the cluster, as one node judges clients by them.
//
// Purpose: reads users and roles from the node's catalog, compiles their rules, and tells shards
// whether a logged-in user (auth::Account) has changed. The directory decides no login itself:
// authenticators.h does. Owner: cmd/; made before the shards start, and outlives them. Thread: any.
// Limits: the times of the last kRotations new passwords are kept. Errors: a user or role that
// cannot be decoded counts as disabled, or as a role that denies everything. docs/adr/0030 has the
// reasons.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/access/auth/authenticator.h"
#include "broker/access/catalog/catalog.h"
#include "broker/access/tenants/registry.h"
#include "broker/access/users/census.h"
#include "broker/access/users/compiled_rules.h"
#include "broker/access/users/review.h"
#include "broker/access/users/rotation.h"
#include "broker/access/users/ties.h"
#include "broker/access/users/user.h"
#include "broker/access/users/validators.h"
#include "broker/base/mutex.h"
#include "broker/base/recent_map.h"

namespace skein::users {

// Names a stored hash, the same on all nodes. Never 0.
uint64_t DigestOf(const auth::PasswordHash& hash);
// The same for User::certificate, which a login names in the place of a password. 0: there is none.
uint64_t DigestOfCertificate(const User& user);

class Directory final : public auth::Authenticator {
 public:
  static constexpr size_t kRotations = 100'000;

  Directory(catalog::Catalog* catalog, UserLimits limits);

  // `recheck` is called on a shard's thread after a change that may concern connected clients.
  // Adding a user counts only if the user is tied to a client id. `recheck` must not block. An
  // empty function ends the calls.
  void OnChange(std::function<void()> recheck);
  // Set if some authenticator has `when_unsure: serve`. Logins then stay valid while the node's
  // table is not current.
  void set_serves_when_unsure(bool serves) { serves_when_unsure_ = serves; }
  // Set while the initial users may still be missing. An unknown user is then told to try again.
  void set_awaits_import(bool awaits) { awaits_import_ = awaits; }
  bool awaits_import() const { return awaits_import_; }

  void set_access_config(AccessConfig access_config) {
    access_config_.Set(std::move(access_config));
  }
  AccessConfig access_config() const { return access_config_.Get(); }

  UserLimits limits() const { return limits_.Get(); }
  void set_limits(UserLimits limits) { limits_.Set(limits); }
  catalog::Catalog& catalog() { return catalog_; }
  Census& census() { return census_; }
  tenants::Registry& tenants() { return tenants_; }
  const Ties& ties() const { return ties_; }
  RotationLogins& rotation_logins() { return rotation_logins_; }

  // Blocks for up to Catalog::kAwaitMs, so no shard may call it. Returns Catalog::IsCurrent().
  bool WaitUntilCurrent() { return catalog_.WaitFor(0); }

  // A user as the table has it now.
  struct Found {
    User user;
    auth::Account account;  // without a password
    catalog::Table table;
  };
  std::optional<Found> Find(std::string_view name) const;
  // Returns the user of the certificate or key with this name. `tenant` is the listener's.
  std::optional<Found> FindByCertificate(std::string_view tenant, std::string_view name) const;
  // What a login of that user gets.
  auth::Grant GrantFor(const Found& found);
  // Returns a hash to check when `name` is unknown or has no password, so that the refusal takes as
  // long as for a wrong password.
  std::optional<auth::PasswordHash> DecoyFor(std::string_view name) const;

  // Warnings, see review.h. WarningAbout() checks a user that is about to be written.
  // TakeWarnings() checks each loaded or replaced table once; it scans, so no shard may call it.
  std::string WarningAbout(const User& user);
  std::vector<std::string> TakeWarnings();

  auth::Decision Begin(const auth::ConnectRequest& request, const Done& done,
                       std::unique_ptr<auth::Exchange>* exchange) override;
  bool IsRemoved(std::string_view user_name, bool listed) override;
  std::optional<auth::Rights> RightsOf(std::string_view user_name) override;
  bool IsReserved(std::string_view client_id, std::string_view user_name) override;
  auth::Standing StandingOf(std::string_view user_name, std::string_view client_id,
                            const auth::Account& account) override;
  auth::Decision Confirm(auth::Decision login, const Done& done) override;

 private:
  static constexpr size_t kBuckets = 1 << 14;

  static size_t BucketOf(std::string_view name);
  void OnUpdate(const catalog::Update& update);
  auth::Rights RightsOf(const Found& found);
  void NoteNewPasswords(const catalog::Entry& before, std::string_view after);
  TimeMs PasswordsSince(const User& user);
  auth::Standing ReadStanding(std::string_view name, std::string_view client_id,
                              const auth::Account& account);
  auth::Decision Renew(auth::Decision login);

  catalog::Catalog& catalog_;
  Guarded<UserLimits> limits_;
  tenants::Registry tenants_{&catalog_};  // hears of an update before OnUpdate() does
  Census census_;
  Ties ties_{TiedIdOf};
  Ties certificates_{TiedCertificateOf};
  RotationLogins rotation_logins_;
  CompiledRules compiled_;
  std::atomic<bool> unreviewed_{false};
  std::atomic<bool> serves_when_unsure_{false};
  std::atomic<bool> awaits_import_{false};
  // Counts the updates that concern connected clients. After each update the shards recheck all
  // sessions, but read only the users whose bucket has changed since Account::checked.
  std::atomic<uint64_t> updates_{1};
  std::atomic<uint64_t> all_changed_at_{1};
  std::array<std::atomic<uint64_t>, kBuckets> changed_at_{};
  mutable Mutex mutex_;
  std::function<void()> recheck_ ABSL_GUARDED_BY(mutex_);
  Guarded<AccessConfig> access_config_;
  // When each new password was set, by DigestOf(). Needed because a session on disk does not say
  // which password its client had.
  RecentMap<uint64_t, TimeMs> password_set_at_ ABSL_GUARDED_BY(mutex_){kRotations};
};

}  // namespace skein::users

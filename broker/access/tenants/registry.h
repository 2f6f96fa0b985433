// The tenants that a node knows, from its configuration and from the catalog.
//
// Purpose: says which tenants exist, and judges logins by them. An entry of `tenants.list` comes
// before the catalog's; a tenant that only a listener names has no quotas. Owner: users::Directory;
// it outlives the shards. Thread: any. Limits: kMaxTenants in the catalog.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/access/catalog/catalog.h"
#include "broker/access/tenants/names.h"
#include "broker/access/tenants/tenant.h"
#include "broker/base/mutex.h"
#include "broker/mqtt/packets.h"

namespace skein::tenants {

struct Configured {
  std::string root{kDefaultRoot};  // the same in each call of Configure()
  std::map<std::string, Spec, std::less<>> listed = {};
  std::set<std::string, std::less<>> of_listeners = {};

  bool Has(std::string_view name) const {
    return listed.contains(name) || of_listeners.contains(name);
  }
};

class Registry {
 public:
  // catalog: null if there are only configured tenants.
  explicit Registry(catalog::Catalog* catalog);

  void Configure(Configured configured);
  // bytes_of: see RetainedStore::BytesOf().
  void MeasureRetainedWith(std::function<uint64_t(std::string_view holder)> bytes_of) {
    retained_bytes_.Set(std::move(bytes_of));
  }

  // Some tenant has existed since the node started.
  const std::atomic<bool>& used() const { return used_; }
  // This node has heard of all tenants.
  bool IsCurrent() const { return catalog_ == nullptr || catalog_->IsCurrent(); }
  std::string PrefixOf(std::string_view name) const;
  // Never null: a name that is not known gets a tenant in State::kUnknown.
  std::shared_ptr<Tenant> Get(std::string_view name);
  // Returns the tenant that has this topic, or null. It may be in State::kUnknown.
  std::shared_ptr<const Tenant> OfTopic(std::string_view topic) const;
  // Returns true if the topic's tenant has been deleted after the time `since`.
  bool WasDeleted(std::string_view topic, TimeMs since) const;
  // Like OfTopic(), but also for the broker's own messages about a tenant's client, such as its
  // presence events.
  std::shared_ptr<const Tenant> About(std::string_view topic) const;
  bool IsAbout(std::string_view topic, std::string_view name) const {
    const std::shared_ptr<const Tenant> tenant = About(topic);
    return tenant != nullptr && tenant->name() == name;
  }
  // Returns true if a message from the time `since` is About() a tenant that is being deleted, or
  // that has been deleted after that time. Such a message is kept as no dead letter.
  bool IsErased(std::string_view topic, TimeMs since) const;

  // Returns why a login or a will from the time `since` is void. tenant: empty for a client without
  // one, which must not have the names of a tenant's client.
  std::optional<mqtt::Error> Judge(std::string_view tenant, std::string_view client_id,
                                   std::string_view user_name, TimeMs since) const;
  // For what a rule has made of a message of the client `publisher`. Returns NotFound if the
  // topic's tenant is deleted, or has been since the message came, and Unavailable if this node
  // cannot tell yet.
  absl::Status CheckResult(std::string_view topic, std::string_view publisher,
                           TimeMs received_at) const;
  // For the catalog's owner: may the table have this user, who belongs to `tenant`?
  absl::Status CheckUser(std::string_view user_name, std::string_view tenant,
                         const catalog::Table& table) const;

  struct Row {
    Spec spec;
    State state = State::kUnknown;
    std::string prefix;
    bool listed = false;  // in tenants.list, so the admin API cannot change it
    Figures figures = {};
  };
  // Up to `limit` tenants in the order of their names, from the name `from` on.
  std::vector<Row> List(std::string_view from, size_t limit) const;
  std::optional<Row> Find(std::string_view name) const;

 private:
  bool knows_any() const { return used_ || last_deletion_ != 0; }
  absl::Status Validate(const catalog::Change& change, const catalog::Table& before,
                        const catalog::Table& after) const;
  absl::Status ValidateToken(const catalog::Change& change, const catalog::Table& after) const;
  void OnUpdate(const catalog::Update& update);
  std::optional<Spec> SpecOf(std::string_view name, const catalog::Table& table) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  const std::shared_ptr<Tenant>& Provide(std::string_view name)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Refresh(std::string_view name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  catalog::Catalog* const catalog_;
  std::atomic<bool> used_{false};
  std::atomic<TimeMs> last_deletion_{0};
  Guarded<std::function<uint64_t(std::string_view)>> retained_bytes_;
  mutable Mutex mutex_;
  Configured configured_ ABSL_GUARDED_BY(mutex_);
  catalog::Table table_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::shared_ptr<Tenant>, std::less<>> tenants_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::tenants

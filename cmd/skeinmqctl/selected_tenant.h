// The tenant that a command works in.
//
// Purpose: turns names as a tenant's device sees them into those of the admin API, and back.
// Without a tenant every name stays as it is, and so does an empty name. Thread: a value.
#pragma once

#include <optional>
#include <string>

#include "broker/admin/operations/codec.h"

namespace skein::ctl {

struct SelectedTenant {
  explicit operator bool() const { return name.has_value(); }

  // These two also take a name that has this tenant's prefix already.
  std::string ClientId(const std::string& own) const;
  std::string UserName(const std::string& own) const;
  // What all its client ids and user names begin with.
  std::string IdPrefix() const;
  std::string UserPrefix() const;

  // A topic, or a filter as a subscription has it.
  std::string Topic(const std::string& own) const;
  // A filter for finding messages. It does not match the parent of the tenant's topics.
  std::string Filter(const std::string& own) const;
  // worker_filter: "$share/NAME/FROM" of a declared queue.
  bool HasQueue(const std::string& worker_filter) const;

  // Returns a declared value with the client ids, topics, filters and queues that a device sees.
  template <class T>
  T InOwnNames(T value) const {
    ops::VisitTexts(ops::TypeOf<T>(), &value,
                    [this](ops::Holds holds, std::string* text) { *text = OwnName(holds, *text); });
    return value;
  }
  std::string OwnName(ops::Holds holds, const std::string& whole) const;

  std::optional<std::string> name;
  std::string topic_prefix;  // known only in Scope::kTenant
};

}  // namespace skein::ctl

// The cluster's state in a Lease of Kubernetes (docs/adr/0016).
//
// Purpose: StateStore over the annotation skeinmq/state of one Lease, by GET and PUT alone, so that
// a Role can name the object. Nothing is renewed or watched. Thread: as StateStore. Limits: a
// second to connect, two for a request. Errors: as StateStore; 401 and 403 are PermissionDenied,
// every other answer but 200, 201, 404 and 409 is Unavailable, with what the API server said.
#pragma once

#include <memory>
#include <string>

#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

struct KubernetesOptions {
  std::string api;      // https://HOST:PORT
  std::string account;  // folder with namespace, ca.crt and token, which is read for each request
  std::string lease;
  std::string holder;  // who wrote last, for people
};

// Fails if the namespace cannot be read.
absl::StatusOr<std::unique_ptr<StateStore>> MakeKubernetesStore(KubernetesOptions options);

}  // namespace skein::cluster

// The cluster version: one number that says which records and frames may be used.
//
// Purpose: the versions at which this program runs: the last release's, and its own. A node uses no
// feature of a version before the cluster has been raised to that version. Until then a rollback to
// the last release is possible (docs/adr/0020). All new formats since that release share one
// version. Data of a lower version is read, and raised when its node starts. Thread: constants.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace skein {

// The lowest version at which this program runs.
inline constexpr uint32_t kOldestClusterVersion = 5;
inline constexpr uint32_t kNewestClusterVersion = 6;

// Stored definitions may have a queue's `order` and a connector's `when_full`.
inline constexpr uint32_t kQueuePoliciesVersion = 6;
// Messages may have an mqtt::Identity.
inline constexpr uint32_t kIdentitiesVersion = 6;
// A built-in user may be tied to a certificate.
inline constexpr uint32_t kCertificateTiesVersion = 6;
// Messages may have a due time.
inline constexpr uint32_t kScheduleVersion = 6;
// A stream's reader is stored with a list of sources, and the catalog has the former filters.
inline constexpr uint32_t kStreamSourcesVersion = 6;
// The record Erased, and the catalog's entry kErasure.
inline constexpr uint32_t kErasureVersion = 6;

// A feature that needs a cluster version, named for operators.
struct VersionedFeature {
  uint32_t version;
  std::string_view name;
};
// All that need a version above kOldestClusterVersion.
inline constexpr std::array kVersionedFeatures = {
    VersionedFeature{kQueuePoliciesVersion, "`order` in stored queues"},
    VersionedFeature{kQueuePoliciesVersion, "`when_full` in stored connectors"},
    VersionedFeature{kIdentitiesVersion, "message ids that a stream's replay keeps"},
    VersionedFeature{kCertificateTiesVersion, "users that are tied to a certificate"},
    VersionedFeature{kStreamSourcesVersion, "readers that several streams serve"},
    VersionedFeature{kScheduleVersion, "scheduled messages"},
    VersionedFeature{kErasureVersion, "erasure from streams and disks"},
};

// What a node tells its peers.
struct NodeVersions {
  uint32_t current = kOldestClusterVersion;
  uint32_t newest = kOldestClusterVersion;  // the highest version that the node's program supports
  // The node's process started with no data and without the setting cluster.version.
  bool new_installation = false;
  bool operator==(const NodeVersions&) const = default;
};

// What operators are shown.
struct ClusterVersionStatus {
  uint32_t current = kOldestClusterVersion;
  uint32_t newest = kNewestClusterVersion;
  std::vector<std::string_view> waiting;  // features that need a version above `current`
  std::string blocker;  // why the version cannot be raised now; empty: no obstacle
  bool operator==(const ClusterVersionStatus&) const = default;
};

}  // namespace skein

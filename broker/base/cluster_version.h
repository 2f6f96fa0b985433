// The cluster version: one number that says which records and frames may be used.
//
// Purpose: the versions that this program knows, and what each one brings. A node uses no feature
// of a version before the cluster has been raised to that version. Until then a rollback to the
// previous release is possible (docs/adr/0020). All new formats since the last release share one
// version. Thread: constants.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace skein {

// Releases that have no cluster version count as this version.
inline constexpr uint32_t kFirstClusterVersion = 1;
inline constexpr uint32_t kNewestClusterVersion = 5;

// From this version on, a large payload is stored apart from the frames that name it.
inline constexpr uint32_t kLargePayloadVersion = 2;
// From this version on, the outbox keeps messages for partitions whose routes are unknown.
inline constexpr uint32_t kUnroutedHintsVersion = 2;
// From this version on, an incoming snapshot is stored beside the old copy until the snapshot is
// complete.
inline constexpr uint32_t kStagedSnapshotVersion = 2;
// From this version on, the deduplication id of a refused QoS 2 message stays on the disk.
inline constexpr uint32_t kRefusedIdsVersion = 2;
// From this version on, a connection can follow its session to another node.
inline constexpr uint32_t kResumptionVersion = 2;
// From this version on, a message can carry the client id and the user name of its publisher.
inline constexpr uint32_t kOriginVersion = 2;
// From this version on, the broker's own state is stored as entries, and there is a catalog.
inline constexpr uint32_t kEntriesVersion = 2;
// From this version on, the records of a session say where its client was connected and why it
// left.
inline constexpr uint32_t kLastSeenVersion = 2;
// From this version on, the progress of a retained replay is stored with its session.
inline constexpr uint32_t kReplayMarksVersion = 2;
// From this version on, the backlog of a shared group moves to connected members on other nodes.
inline constexpr uint32_t kMovingBacklogsVersion = 2;
// From this version on, an owner stores the wills of other nodes' clients. An older owner would
// publish such a will while its client is still connected.
inline constexpr uint32_t kOtherEdgesVersion = 2;
// From this version on, the cluster's state has format 3 and says why a node is offline.
inline constexpr uint32_t kStateFormat3Version = 2;
// From this version on, every node holds its acknowledgements while a member answers no ping.
inline constexpr uint32_t kPeerLeaseVersion = 2;
// From this version on, the owner of a session can permit its client's edge to route publishes.
inline constexpr uint32_t kEdgeRoutingVersion = 3;
// From this version on, an edge tells the owner of a session that its client's login is revoked.
inline constexpr uint32_t kRevokedRelayVersion = 3;
// RelayEnd::complete.
inline constexpr uint32_t kCompleteRelayVersion = 3;
// From this version on, a group's route says which members can take a job, a session stores the
// groups that it has left, and queues can be declared.
inline constexpr uint32_t kWorkQueuesVersion = 3;
// From this version on, the rules of built-in users and roles can name shared groups.
inline constexpr uint32_t kGroupRulesVersion = 3;
// From this version on, logins and built-in users can have a tenant, and the catalog has tenants.
inline constexpr uint32_t kTenantsVersion = 3;
// From this version on, the catalog has tenants' tokens, and its owner keeps a role that is in use.
inline constexpr uint32_t kTenantTokensVersion = 4;
// From this version on, a route can travel as the key of its filter, so nodes need not keep its
// text.
inline constexpr uint32_t kKeyedRoutesVersion = 4;
// From this version on, a session stores its next packet id.
inline constexpr uint32_t kPacketIdsVersion = 4;
// From this version on, the catalog can hold rules with a name inside a level, and more hashes.
inline constexpr uint32_t kForeignFormsVersion = 4;
// From this version on, an edge tells the owner of a session when its client's login now expires.
inline constexpr uint32_t kRelayedExpiryVersion = 4;
// From this version on, a data directory without a coordinator records its list of nodes.
inline constexpr uint32_t kPeersFileVersion = 4;
// From this version on, the cluster's state has format 4 and deals the partitions evenly.
inline constexpr uint32_t kEvenDealVersion = 4;
// From this version on, a declared queue counts a job's deliveries, and keeps dead letters.
inline constexpr uint32_t kFailingJobsVersion = 4;
// Stored subscriptions and jobs say that they are a declared queue's.
inline constexpr uint32_t kQueueMarksVersion = 4;
// From this version on, large properties are stored with the payload, apart from the frames.
inline constexpr uint32_t kLargePropertiesVersion = 4;
// From this version on, the catalog has connectors, checks, queues, receipts and stamps.
inline constexpr uint32_t kDefinitionsVersion = 4;
// From this version on, a login can say that a web server is asked about the client's topics.
inline constexpr uint32_t kTopicQuestionsVersion = 4;
// From this version on, a will is stored with its WillLogin, and a node stores its
// CredentialHistory.
inline constexpr uint32_t kWillLoginsVersion = 5;
// From this version on, the catalog has formats.
inline constexpr uint32_t kFormatsVersion = 5;
// From this version on, a partition's log says which retained values its sessions have.
inline constexpr uint32_t kKnownValuesVersion = 5;
// From this version on, there are streams, their readers, and the right `history`.
inline constexpr uint32_t kStreamsVersion = 5;

// A feature that needs a cluster version, named for operators.
struct VersionedFeature {
  uint32_t version;
  std::string_view name;
};
inline constexpr std::array kVersionedFeatures = {
    VersionedFeature{2, "data directory format 2"},
    VersionedFeature{kStateFormat3Version, "cluster state format 3"},
    VersionedFeature{kReplayMarksVersion, "retained replays that outlive a restart or failover"},
    VersionedFeature{kMovingBacklogsVersion,
                     "backlogs of shared groups that move to connected members"},
    VersionedFeature{kOtherEdgesVersion, "wills on disk for clients of other nodes"},
    VersionedFeature{kLargePayloadVersion, "large payloads stored once"},
    VersionedFeature{kUnroutedHintsVersion, "publishing on a node that starts during an outage"},
    VersionedFeature{kStagedSnapshotVersion, "old copies kept until their snapshot is whole"},
    VersionedFeature{kRefusedIdsVersion, "refused QoS 2 messages recognized after a crash"},
    VersionedFeature{kOriginVersion, "client ids and user names of publishers for connectors"},
    VersionedFeature{kEntriesVersion, "the catalog of bans, users and roles"},
    VersionedFeature{kResumptionVersion, "connections kept while their sessions move"},
    VersionedFeature{kLastSeenVersion, "last seen that outlives a restart or failover"},
    VersionedFeature{kEdgeRoutingVersion, "publishes of relayed clients routed where they arrive"},
    VersionedFeature{kWorkQueuesVersion, "shared groups as work queues, and declared queues"},
    VersionedFeature{kGroupRulesVersion, "rules of users and roles that name shared groups"},
    VersionedFeature{kTenantsVersion, "tenants"},
    VersionedFeature{kTenantTokensVersion, "tenants' tokens that the admin API makes"},
    VersionedFeature{kDefinitionsVersion, "definitions that the admin API makes"},
    VersionedFeature{kTopicQuestionsVersion, "authenticators with an acl_url"},
    VersionedFeature{kKeyedRoutesVersion, "compact routes"},
    VersionedFeature{kLargePropertiesVersion, "large properties stored once"},
    VersionedFeature{kPacketIdsVersion, "packet ids that keep counting after a restart or move"},
    VersionedFeature{kForeignFormsVersion, "more hashes and placeholders for built-in users"},
    VersionedFeature{kRelayedExpiryVersion, "extended logins of relayed clients"},
    VersionedFeature{kPeersFileVersion, "the check for nodes that were removed from a fixed list"},
    VersionedFeature{kEvenDealVersion, "partitions dealt evenly over nodes and threads"},
    VersionedFeature{kFailingJobsVersion, "max_deliveries and dead letters of declared queues"},
    VersionedFeature{kQueueMarksVersion, "workers that follow a queue whose filter changes"},
    VersionedFeature{kFormatsVersion, "formats that the admin API makes"},
    VersionedFeature{kWillLoginsVersion, "revocations of wills after a restart, crash or move"},
    VersionedFeature{kKnownValuesVersion, "corrections of retained values after a crash"},
    VersionedFeature{kStreamsVersion, "streams"},
};

// What a node tells its peers.
struct NodeVersions {
  uint32_t current = kFirstClusterVersion;
  uint32_t newest = kFirstClusterVersion;  // the highest version that the node's program supports
  // The node's process started with no data and without the setting cluster.version.
  bool new_installation = false;
  bool operator==(const NodeVersions&) const = default;
};

// What operators are shown.
struct ClusterVersionStatus {
  uint32_t current = kFirstClusterVersion;
  uint32_t newest = kNewestClusterVersion;
  std::vector<std::string_view> waiting;  // features that need a version above `current`
  std::string blocker;  // why the version cannot be raised now; empty: no obstacle
  bool operator==(const ClusterVersionStatus&) const = default;
};

}  // namespace skein

#include "cluster/link/hello.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cluster/table/rendezvous.h"

namespace skein::cluster {
namespace {

// Whether there is a version of the protocol that both speak.
bool Understood(const v1::Hello& hello) {
  const uint32_t oldest = hello.oldest() == 0 ? hello.version() : hello.oldest();
  return hello.version() >= PeerNetOptions::kOldestProtocol && oldest <= PeerNetOptions::kProtocol;
}

// Empty: each of the two can run at the cluster version that the other is at.
std::string WhyVersionsDiffer(const NodeVersions& ours, const NodeVersions& theirs) {
  // An empty node of 5ea6ad70 is at version 1 until it hears of a higher one.
  if (theirs.current < kOldestClusterVersion && !theirs.new_installation) {
    return absl::StrCat("that node is at cluster version ", theirs.current,
                        ", and this program runs at ", kOldestClusterVersion,
                        " or higher; start it with this skeinmqd, which converts its data");
  }
  if (theirs.newest >= ours.current && ours.newest >= theirs.current) return {};
  return absl::StrCat("the cluster is at cluster version ", std::max(ours.current, theirs.current),
                      ", and ", theirs.newest < ours.current ? "that" : "this",
                      " node supports only ", std::min(ours.newest, theirs.newest),
                      "; start it with the newer skeinmqd");
}

std::string NameOfSelf(const PeerNetOptions& options) {
  for (const Member& member : options.members) {
    if (member.number == options.self) return member.node;
  }
  return {};
}

}  // namespace

v1::Versions ToWire(const NodeVersions& versions) {
  v1::Versions wire;
  wire.set_current(versions.current);
  wire.set_newest(versions.newest);
  wire.set_new_installation(versions.new_installation);
  return wire;
}

NodeVersions FromWire(const v1::Versions& versions) {
  // A release that sends no versions has the first.
  return {std::max(versions.current(), 1U), std::max(versions.newest(), 1U),
          versions.new_installation()};
}

uint64_t MemberDigest(const PeerNetOptions& options) {
  if (!options.fixed_members) return 0;
  std::vector<std::string> names;
  for (const Member& member : options.members)
    names.push_back(member.node);
  std::sort(names.begin(), names.end());
  return DigestOf(names);
}

v1::Hello OwnHello(const PeerNetOptions& options, uint64_t process) {
  v1::Hello hello;
  hello.set_version(PeerNetOptions::kProtocol);
  hello.set_oldest(PeerNetOptions::kOldestProtocol);
  hello.set_cluster(options.cluster);
  hello.set_node(NameOfSelf(options));
  hello.set_partitions(options.partitions);
  hello.set_shards(options.shards);
  hello.set_members(MemberDigest(options));
  if (options.tenants_root != tenants::kDefaultRoot) hello.set_tenants_root(options.tenants_root);
  hello.set_release(options.release);
  // Release 5ea6ad70 reads these five.
  hello.set_route_stream(true);
  hello.set_witness(true);
  hello.set_paced_join(true);
  hello.set_qos1_permits(true);
  hello.set_returns_jobs(true);
  hello.set_retained_syncs(options.syncs);
  hello.set_zone(options.site.zone);
  hello.set_machine(options.site.machine);
  hello.set_process(process);
  hello.set_cluster_id(options.cluster_id);
  hello.set_address(options.advertise);
  hello.set_timed_publishes(options.clock_micros != nullptr);
  *hello.mutable_versions() = ToWire(options.versions());
  return hello;
}

std::string WhyRefuse(const PeerNetOptions& options, const Numbers& numbers, uint64_t digest,
                      const v1::Hello& hello, int expected, int* node) {
  if (!hello.refusal().empty()) return absl::StrCat("it refuses us: ", hello.refusal());
  if (!Understood(hello))
    return absl::StrCat("protocol version ", hello.version(), " instead of ",
                        PeerNetOptions::kProtocol);
  if (hello.cluster() != options.cluster)
    return absl::StrCat("cluster '", hello.cluster(), "' instead of '", options.cluster, "'");
  if (!hello.callee().empty() && hello.callee() != NameOfSelf(options))
    return absl::StrCat(kNotTheCallee, " node '", hello.callee(), "'");
  if (!hello.cluster_id().empty() && !options.cluster_id.empty() &&
      hello.cluster_id() != options.cluster_id) {
    return absl::StrCat("another cluster of the same name: ", hello.cluster_id(), " instead of ",
                        options.cluster_id);
  }
  if (std::string why = WhyVersionsDiffer(options.versions(), FromWire(hello.versions()));
      !why.empty())
    return why;
  if (hello.partitions() != options.partitions)
    return absl::StrCat(hello.partitions(), " partitions instead of ", options.partitions);
  const std::string root =
      hello.has_tenants_root() ? hello.tenants_root() : std::string(tenants::kDefaultRoot);
  if (root != options.tenants_root)
    return absl::StrCat("tenants.root '", root, "' instead of '", options.tenants_root, "'");
  if (hello.members() != digest) return "another list of nodes";
  if (hello.shards() == 0 || hello.shards() > shard::kMaxShardsANode)
    return absl::StrCat(hello.shards(), " shards");
  const auto found = numbers.find(hello.node());
  if (found == numbers.end()) return absl::StrCat("node '", hello.node(), "' ", kNotAMember);
  *node = found->second;
  if (expected >= 0 ? *node != expected : *node >= options.self)
    return absl::StrCat("node '", hello.node(), "' is not expected on this link");
  return {};
}

std::string WhyDoubt(const PeerNetOptions& options, const v1::Hello& hello,
                     const std::vector<std::string>& names) {
  if (!options.credentials.has_certificate()) return {};
  if (std::find(names.begin(), names.end(), hello.node()) != names.end()) return {};
  return absl::StrCat("its certificate does not have the name '", hello.node(), "'");
}

}  // namespace skein::cluster

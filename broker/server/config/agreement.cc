#include "broker/server/config/agreement.h"

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/hash.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/problems.h"

namespace skein::config {
namespace {

constexpr auto kSameEverywhere = std::to_array<const char*>({"auto_subscribe",
                                                             "checks",
                                                             "cluster.copies",
                                                             "cluster.min_copies",
                                                             "cluster.rebalance",
                                                             "connectors",
                                                             "formats",
                                                             "limits.max_retained_bytes",
                                                             "limits.max_retained_messages",
                                                             "limits.max_user_bytes",
                                                             "limits.max_users",
                                                             "presence.events",
                                                             "queue_rules",
                                                             "queues",
                                                             "receipts",
                                                             "shared_subscriptions.groups",
                                                             "shared_subscriptions.qos0_after",
                                                             "shared_subscriptions.queue_prefix",
                                                             "shared_subscriptions.strategy",
                                                             "stamps",
                                                             "streams",
                                                             "targets",
                                                             "tenants.list",
                                                             "tenants.root"});

std::string DigestText(uint64_t hash) {
  return absl::StrCat(absl::Hex(static_cast<uint32_t>(hash), absl::kZeroPad8));
}

uint64_t HashOfRecord(const std::string& key, const Pairs& record) {
  std::string text;
  for (const auto& [field, value] : record) {
    if (!field.ends_with("_file"))
      absl::StrAppend(&text, field, "=", Shown(absl::StrCat(key, ".", field), value), "\n");
  }
  return StableHash(text);
}

// A node that lacks a connector differs. One that lacks a key has another release.
Difference GroupNodes(const std::string& key, const std::map<std::string, Digests>& by_node) {
  std::map<std::string, std::vector<std::string>> by_digest;
  for (const auto& [node, digests] : by_node) {
    if (digests.contains(key.substr(0, key.find('['))))
      by_digest[digests.contains(key) ? digests.at(key) : ""].push_back(node);
  }
  Difference difference{key, {}};
  for (auto& [digest, nodes] : by_digest)
    difference.nodes.push_back(std::move(nodes));
  std::ranges::sort(difference.nodes, [](const auto& a, const auto& b) {
    return a.size() != b.size() ? a.size() > b.size() : a < b;
  });
  return difference;
}

}  // namespace

Digests DigestsOf(const Config& config) {
  Digests digests;
  for (const std::string name : kSameEverywhere) {
    const Key& key = *FindKey(name);
    if (key.records == nullptr) {
      digests[name] = DigestText(StableHash(GetKey(key, config)));
      continue;
    }
    uint64_t sum = 0;
    const bool first_match_decides =
        name == "queue_rules" || name == "auto_subscribe" || name == "formats";
    for (const Pairs& record : Describe(*key.records, config)) {
      const uint64_t hash = HashOfRecord(name, record);
      sum = (first_match_decides ? StableHash(absl::StrCat(sum)) : sum) + hash;
      if (name == "connectors" || name == "checks" || name == "queues" || name == "formats" ||
          name == "streams")
        digests[absl::StrCat(name, "[", record.front().second, "]")] = DigestText(hash);
    }
    digests[name] = DigestText(sum);
  }
  if (config.cluster_copies == 0) digests.erase("cluster.copies");
  return digests;
}

std::vector<Difference> FindDifferences(const std::map<std::string, Digests>& by_node) {
  std::set<std::string> keys;
  for (const auto& [node, digests] : by_node) {
    for (const auto& [key, digest] : digests)
      keys.insert(key);
  }
  std::vector<Difference> differences;
  for (const std::string& key : keys) {
    Difference difference = GroupNodes(key, by_node);
    if (difference.nodes.size() < 2) continue;
    // An entry says more than its list.
    if (!differences.empty() && key.starts_with(differences.back().key + "["))
      differences.pop_back();
    differences.push_back(std::move(difference));
  }
  return differences;
}

}  // namespace skein::config

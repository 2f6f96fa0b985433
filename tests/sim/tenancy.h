// Tenants in a simulated cluster, whose clients have the same client ids, topics and groups.
//
// Purpose: each payload names the tenant and the topic that it was sent to, so every delivery can
// be judged alone: live, queued, retained, shared or a will. A back end without a tenant sees all.
// All logins are superusers. Thread: confined to the run.
#pragma once

#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/access/tenants/registry.h"
#include "tests/sim/books.h"
#include "tests/sim/machines.h"
#include "tests/support/server_packets.h"

namespace skein::sim {

class Tenancy {
 public:
  static void Configure(shard::NodeOptions* options);
  // As an owner that does not know the tenant of a relayed login.
  static void ForgetTenant(shard::Mail* mail);

  // changes: tenants are disabled, deleted and made again, and each node hears of it by itself.
  Tenancy(Machines* machines, Books* books, uint64_t seed, bool changes);

  void Step();
  // All read what has come, and leave.
  void Finish();
  // The kinds of deliveries to tenants' clients that were judged.
  const std::set<std::string>& seen() const { return seen_; }

 private:
  struct Party {
    std::string tenant;  // empty: the back end
    std::string id;
    bool durable = false;
    int connects = 0;
    int link = -1;
    bool accepted = false;
    std::string unread = {};
    std::string own_alias = {};  // the topic of alias 1
    std::map<uint32_t, std::string> aliases = {};
  };

  void Change();
  void Spread();
  void Connect(Party* party);
  void Drop(Party* party);
  void Publish(Party* party);
  void Read(Party* party);
  void OnPacket(Party* party, const testing_support::ServerPacket& packet);
  void Judge(Party* party, const testing_support::ServerPacket& packet);
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  shard::Node& node_;
  Books& books_;
  const bool changes_;
  std::mt19937_64 random_;
  tenants::Configured configured_;
  std::vector<Party> parties_;
  PacketId last_id_ = 0;
  std::set<std::string> seen_;
};

}  // namespace skein::sim

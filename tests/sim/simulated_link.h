// A connector's connection to a simulated broker. It carries some of the bytes at a time.
//
// Thread: confined to the run.
#pragma once

#include <random>
#include <string>

#include "broker/connectors/link.h"
#include "tests/unit/shard/harness.h"

namespace skein::sim {

class SimulatedLink final : public connectors::Link {
 public:
  SimulatedLink(shard::Node* node, std::mt19937_64* random, bool internal, ShardId at = 0)
      : node_(*node), random_(*random), internal_(internal), at_(at) {}
  ~SimulatedLink() override { Close(); }

  void Open() override { id_ = node_.Open(at_, internal_); }
  bool Read(connectors::Client* client, TimeMs now, bool /*wanted*/) override {
    client->Receive(Some(&node_.link(id_).output), now);
    if (node_.link(id_).closed()) client->Fail({connectors::Verdict::kLater, "closed"});
    return false;
  }
  void Write(connectors::Client* client) override { node_.Feed(id_, Some(&client->output())); }
  void Close() override {
    if (id_ >= 0) node_.Drop(id_);
  }

 private:
  std::string Some(std::string* bytes) {
    std::string some = bytes->substr(0, random_() % 3 == 0 ? random_() % 40 : bytes->size());
    bytes->erase(0, some.size());
    return some;
  }

  shard::Node& node_;
  std::mt19937_64& random_;
  const bool internal_;
  const ShardId at_;
  int id_ = -1;
};

}  // namespace skein::sim

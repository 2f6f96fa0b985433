// Keeps back chosen mail between shards, while all other mail is delivered.
//
// Purpose: forces one side of a race. It uses Node::on_mail, so a node has one at a time.
// Thread: confined to the test.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <utility>
#include <vector>

#include "tests/unit/shard/harness.h"

namespace skein::shard {

class HeldMail {
 public:
  using Filter = std::function<bool(ShardId from, ShardId to, const Mail& mail)>;

  struct Letter {
    ShardId from = 0;
    ShardId to = 0;
    Mail mail;
  };

  explicit HeldMail(Node* node) : node_(*node) {}

  void Hold(Filter filter) {
    node_.on_mail = [this, holds = std::move(filter)](ShardId from, ShardId to, Mail* mail) {
      if (!holds(from, to, *mail)) return true;
      letters_.push_back({from, to, std::move(*mail)});
      return false;
    };
  }
  // Holds each mail of these kinds for that shard.
  template <class... Kinds>
  void HoldFor(ShardId shard) {
    Hold([shard](ShardId /*from*/, ShardId to, const Mail& mail) {
      return to == shard && (std::holds_alternative<Kinds>(mail) || ...);
    });
  }
  size_t size() const { return letters_.size(); }

  // These stop holding. They fail the test if nothing was held, because it has missed its race.
  void Deliver() {
    for (Letter& letter : Take())
      node_.Bring(letter.from, letter.to, std::move(letter.mail));
  }
  void Lose() { Take(); }
  std::vector<Letter> Take() {
    node_.on_mail = nullptr;
    EXPECT_FALSE(letters_.empty()) << "no mail was held";
    return std::exchange(letters_, {});
  }

 private:
  Node& node_;
  std::vector<Letter> letters_;
};

}  // namespace skein::shard

// Delivers the mail that a shard has posted to itself, in the same turn.
//
// Thread: confined to the shard. Limits: kMaxRounds of mail that leads to more mail; the rest waits
// for the next turn, so that mail which circles does not keep the shard from its clients.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "broker/shard/kernel/module.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard {

class OwnMail final : public Module {
 public:
  static constexpr int kMaxRounds = 64;

  // The handler may post more mail.
  OwnMail(std::vector<Mail>* posted, std::function<void(Mail&&)> handler)
      : posted_(*posted), handler_(std::move(handler)) {}

  bool OnTurn() override { return !posted_.empty() && Deliver(); }

 private:
  // Returns true if mail is left.
  [[gnu::noinline]] bool Deliver() {
    for (int round = 0; round < kMaxRounds && !posted_.empty(); ++round) {
      for (Mail& mail : std::exchange(posted_, {}))
        handler_(std::move(mail));
    }
    return !posted_.empty();
  }

  std::vector<Mail>& posted_;
  const std::function<void(Mail&&)> handler_;
};

}  // namespace skein::shard

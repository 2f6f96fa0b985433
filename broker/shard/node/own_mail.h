// Delivers the mail that a shard has addressed to itself, in the same turn.
//
// Thread: confined to the shard.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "broker/shard/kernel/module.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard {

class OwnMail final : public Module {
 public:
  // The handler may post more mail.
  OwnMail(std::vector<Mail>* posted, std::function<void(Mail&&)> handler)
      : posted_(*posted), handler_(std::move(handler)) {}

  bool OnTurn() override {
    if (!posted_.empty()) Deliver();
    return false;
  }

 private:
  [[gnu::noinline]] void Deliver() {
    while (!posted_.empty()) {
      for (Mail& mail : std::exchange(posted_, {}))
        handler_(std::move(mail));
    }
  }

  std::vector<Mail>& posted_;
  const std::function<void(Mail&&)> handler_;
};

}  // namespace skein::shard

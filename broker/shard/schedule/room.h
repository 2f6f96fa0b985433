// What scheduled messages may take of a shard, and who pays for it.
//
// Purpose: a scheduled message counts for its holder like a queued one, but nothing can cut it. So
// all together may take only half of the queues' quota and of the clients' memory, and a holder may
// never have more than is still free of that half. One holder gets a quarter at most, and always
// leaves room for the next. Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/shard/kernel/services.h"
#include "broker/shard/topology/holdings.h"

namespace skein::shard::schedule {

class Room : private Uses<Env, Quota> {
 public:
  // What a message takes of a Timetable's memory, at most.
  static constexpr uint64_t kMemoryBytes = 96;

  struct Amount {
    uint64_t messages = 0;
    uint64_t bytes = 0;
  };
  // It lasts as long as it has a message.
  struct Account {
    std::string_view holder;  // see tenants::HolderOf()
    std::shared_ptr<session::QueueBudget> budget;
    Amount held;
  };

  explicit Room(Uses uses) : Uses(uses) {}

  // Returns the limit that the holder would exceed with so much more.
  std::optional<LimitHit> Judge(std::string_view holder, Amount more);
  Account* Charge(std::string_view holder, uint64_t cost);
  void Release(Account* account, uint64_t cost);
  // Adds each holder's bytes and memory to its user.
  void Weigh(Holdings* holdings) const;

  const Amount& held() const { return held_; }
  // Returns null if the holder has no message.
  const Account* Find(std::string_view holder) const;

 private:
  std::map<std::string, Account, std::less<>> accounts_;
  Amount held_;
};

}  // namespace skein::shard::schedule

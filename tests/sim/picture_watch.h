// The invariant of retained corrections, checked at every tick.
//
// Purpose: a connected subscriber that lacks a topic's stored value must have a message, a replay
// or a correction coming (broker/shard/retained/retained_corrections.h). The final judgement alone
// misses a lost correction if a later publish hides it. Thread: confined to the run. Limits: mail
// is not inspected, so a subscriber may wait for kMailMs of a calm cluster without a reason.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/machines.h"

namespace skein::sim {

class PictureWatch {
 public:
  static constexpr TimeMs kMailMs = 2 * FaultLog::kSettleMs;

  PictureWatch(Machines* machines, Books* books) : machines_(*machines), books_(*books) {}

  void Check(const Client& client, const std::string& topic);

 private:
  struct Wait {
    std::string stored;
    TimeMs since = 0;
  };

  // Returns true if the nodes differ, or the owner of the client's session has work for it.
  bool IsUnderWay(const Client& client, const std::string& topic, const std::string& stored);

  Machines& machines_;
  Books& books_;
  std::map<std::pair<std::string, std::string>, Wait> waits_;  // by client id and topic
};

}  // namespace skein::sim

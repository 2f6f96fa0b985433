// Devices with a retained status, and the back ends that watch them.
//
// Purpose: a device says that it is online, and its retained will says the opposite. Wills and
// subscriptions have any QoS. Once the cluster has settled, each watcher's last status has to be
// the stored one, and no connected device may have its old will there. Thread: confined to the run.
#pragma once

#include <cstdint>
#include <memory>
#include <random>
#include <vector>

#include "tests/sim/books.h"
#include "tests/sim/client.h"
#include "tests/sim/machines.h"
#include "tests/sim/picture_watch.h"

namespace skein::sim {

class Statuses {
 public:
  Statuses(Machines* machines, Books* books, uint64_t seed, bool trace);

  // A device may lose its link, or connect anew beside it.
  void Step();
  // Everybody returns, and stays.
  void Rest();
  // The last device loses its link for good.
  void LoseDevice();
  void CheckPictures(PictureWatch* pictures) const;
  void Judge();

 private:
  struct Member {
    std::unique_ptr<Client> client;
    Qos qos = Qos::kAtMostOnce;  // of its will, or of its subscription
    TimeMs asked_at = 0;         // of its last CONNECT
    bool greeted = false;        // this connection has published its status, or has subscribed
  };

  void Connect(Member* member, bool with_will);
  // Returns true once for each connection, after its CONNACK.
  bool Turn(Member* member, bool with_will);

  Machines& machines_;
  Books& books_;
  std::mt19937_64 random_;
  std::vector<Member> devices_;
  std::vector<Member> watchers_;
  bool last_is_lost_ = false;
};

}  // namespace skein::sim

#include "tests/sim/fault.h"

#include <array>
#include <cstddef>

namespace skein::sim {

const char* NameOf(Fault fault) {
  static constexpr std::array<const char*, kFaults> kNames = {"killed",
                                                              "machine lost",
                                                              "stalled",
                                                              "isolated",
                                                              "isolated fully",
                                                              "isolated, then emptied",
                                                              "rejects incoming",
                                                              "rejects all",
                                                              "rejects one",
                                                              "link cut",
                                                              "link cut one way",
                                                              "connection dead",
                                                              "loses packets",
                                                              "link loses packets",
                                                              "drops large packets",
                                                              "links slow",
                                                              "links flap",
                                                              "disk hangs",
                                                              "disk slow",
                                                              "disk full",
                                                              "disk emptied",
                                                              "disk damaged",
                                                              "disk reverted",
                                                              "long absence",
                                                              "clock wrong",
                                                              "returns to a growing queue",
                                                              "stopped",
                                                              "leaves",
                                                              "all restart in turn",
                                                              "cut from the store",
                                                              "store down",
                                                              "loses few packets",
                                                              "short stalls",
                                                              "all stall",
                                                              "all disks slow",
                                                              "damaged beside an offline node",
                                                              "reverted, starts first",
                                                              "last copy lost"};
  return kNames[static_cast<size_t>(fault)];
}

}  // namespace skein::sim

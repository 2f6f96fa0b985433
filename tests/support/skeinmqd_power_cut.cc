// skeinmqd on the file system of power_cut_fs.h. Its journal's folder is $POWER_CUT_JOURNAL.
// If $OUTBOX_RECORD is set, it names the file of outbox_recorder.h.
#include <cstdlib>
#include <functional>
#include <iostream>

#include "cmd/skeinmqd/run.h"
#include "tests/support/outbox_recorder.h"
#include "tests/support/power_cut_fs.h"

int main(int argc, char** argv) {
  skein::StoreLayers layers;
  if (const char* journal = std::getenv("POWER_CUT_JOURNAL")) {
    layers.file_system = skein::testing_support::MakePowerCutFileSystem(journal);
  } else {
    std::cerr << "skeinmqd_power_cut: POWER_CUT_JOURNAL is not set, so no power can be cut\n";
  }
  if (const char* record = std::getenv("OUTBOX_RECORD"))
    layers.wrap = std::bind_front(skein::testing_support::RecordOutbox, record);
  return skein::RunSkeinmqd(argc, argv, layers);
}

#include "storage/rocksdb/fatal.h"

#include <cstdio>
#include <cstdlib>

#include "storage/rocksdb/patient_fs.h"

namespace skein::storage {

std::string DamageAdvice(std::string_view saved_to) {
  const std::string advice =
      ". Copy the data directory first: it may hold the only copy of sessions. With a coordinator "
      "start the node again: it sets the store aside and learns from the other copies, if every "
      "partition has one. Otherwise move it aside and restore a backup";
  if (saved_to.empty()) return advice + "; skeinmqd --repair cannot mend this damage";
  return advice + ", or run skeinmqd --repair, which moves what it drops to " +
         std::string(saved_to) + " in the data directory";
}

std::string ReadAdvice(std::string_view why) {
  if (why.find("Corruption") != std::string_view::npos) return DamageAdvice("db/lost/");
  return why.starts_with("DATA_LOSS") && why.find("IO error") == std::string_view::npos
             ? DamageAdvice({})
             : "";
}

void Fatal(Logger* log, std::string_view doing, std::string_view why) {
  const std::string error = std::string(why) + ReadAdvice(why);
  if (log != nullptr)
    log->Log(LogLevel::kError, "store.failed", {{"doing", doing}, {"error", error}});
  // The log's own thread may not get to it any more.
  std::fprintf(stderr, "skeinmqd: the store failed %.*s: %.*s\n", static_cast<int>(doing.size()),
               doing.data(), static_cast<int>(error.size()), error.data());
  std::fflush(stderr);
  if (IsShortage(why)) std::_Exit(EXIT_FAILURE);
  std::abort();
}

}  // namespace skein::storage

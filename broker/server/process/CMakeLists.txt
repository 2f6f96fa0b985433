# What the process asks of Linux and systemd.
skein_library(process UNIT core
  COLD_SOURCES client_memory.cc execute_self.cc process_limits.cc watchdog.cc
  PUBLIC_DEPS skein::shard absl::synchronization
  DEPS skein::base absl::strings absl::time Threads::Threads)

skein_library(catalog UNIT adapters
  SOURCES batch.cc table.cc
  COLD_SOURCES catalog.cc history.cc messages.cc
  PUBLIC_DEPS skein::base absl::function_ref absl::status
  DEPS absl::strings skein::entries_proto)

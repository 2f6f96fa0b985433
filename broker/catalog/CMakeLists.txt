skein_library(catalog
  SOURCES batch.cc catalog.cc history.cc messages.cc table.cc
  PUBLIC_DEPS skein::base absl::function_ref absl::status
  DEPS absl::strings skein::entries_proto)

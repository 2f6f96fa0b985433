skein_library(session
  SOURCES connect_rules.cc outbound.cc queue_budget.cc queue_payloads.cc session.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::routing absl::flat_hash_map absl::flat_hash_set
  DEPS absl::btree)

skein_library(session UNIT core
  SOURCES client_entry.cc connect_rules.cc job_labels.cc last_seen.cc outbound.cc queue_budget.cc queue_payloads.cc session.cc
    streams.cc tenant_portions.cc will_login_codec.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::routing absl::btree absl::flat_hash_map absl::flat_hash_set
  DEPS skein::entries_proto absl::strings absl::time)

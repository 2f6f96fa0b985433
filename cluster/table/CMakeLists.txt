skein_library(cluster_table UNIT adapters COLD_SOURCES rendezvous.cc wanted.cc PUBLIC_DEPS skein::shard_core)

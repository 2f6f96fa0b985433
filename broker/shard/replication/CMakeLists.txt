skein_library(replication UNIT core SOURCES replica.cc PUBLIC_DEPS skein::base)

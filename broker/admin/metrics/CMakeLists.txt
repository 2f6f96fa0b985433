skein_library(metrics UNIT admin
  COLD_SOURCES broker_metrics.cc process.cc sheet.cc sys_report.cc tenant_metrics.cc topic_metrics.cc
  PUBLIC_DEPS skein::base skein::catalog skein::shard_core prometheus-cpp::core)

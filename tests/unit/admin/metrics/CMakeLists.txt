skein_test(metrics_test
  SOURCES broker_metrics_test.cc process_test.cc sys_report_test.cc
  DEPS skein::metrics)

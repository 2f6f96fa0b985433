skein_test(bench_test
  SOURCES
    broker_usage_test.cc
    devices_test.cc
    histogram_test.cc
    ledger_test.cc
    parser_test.cc
    placement_test.cc
    wire_test.cc
  DEPS skein::bench)

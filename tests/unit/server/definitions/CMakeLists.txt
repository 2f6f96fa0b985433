skein_test(definitions_test SOURCES changes_test.cc filter_history_test.cc DEPS skein::definitions)

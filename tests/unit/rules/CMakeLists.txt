skein_test(rules_test SOURCES operand_types_test.cc sqlite_versions_test.cc DEPS skein::rules SQLite::SQLite3)

skein_test(rules_test
  SOURCES format_properties_test.cc formats_test.cc nesting_test.cc sql_meanings_test.cc sqlite_versions_test.cc
  DEPS skein::json skein::rules absl::strings absl::time nlohmann_json::nlohmann_json protobuf::libprotobuf SQLite::SQLite3)

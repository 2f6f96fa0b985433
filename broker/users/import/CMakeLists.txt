skein_library(user_import
  COLD_SOURCES csv.cc dynsec.cc emqx_rules.cc foreign_rules.cc import.cc row_lines.cc read.cc table.cc
  PUBLIC_DEPS skein::users absl::status absl::statusor
  DEPS skein::json skein::mqtt skein::user_json absl::strings nlohmann_json::nlohmann_json)

skein_library(user_import UNIT config
  COLD_SOURCES
    cells.cc columns.cc csv.cc dynsec.cc emqx_rules.cc foreign_rules.cc import.cc initial_users.cc passwords.cc preview.cc read.cc
    row_lines.cc table.cc
  PUBLIC_DEPS skein::users absl::status absl::statusor
  DEPS skein::json skein::mqtt skein::user_json absl::strings nlohmann_json::nlohmann_json)

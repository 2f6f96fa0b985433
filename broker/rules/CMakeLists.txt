# Rules and checks read payloads as connectors do.
skein_library(payload UNIT adapters SOURCES payload.cc PUBLIC_DEPS absl::status DEPS skein::base skein::json skein::mqtt absl::strings)

# SQL on one message, for the rules of connectors and the checks of shards.
skein_library(rules UNIT adapters
  SOURCES budget.cc checks.cc message_table.cc portable_functions.cc query.cc value_functions.cc
  COLD_SOURCES operand_types.cc portable_sql.cc sql_text.cc sql_tokens.cc sql_warnings.cc version_doubts.cc
  PUBLIC_DEPS skein::base skein::mqtt absl::statusor
  DEPS skein::json skein::payload skein::routing absl::strings absl::time nlohmann_json::nlohmann_json SQLite::SQLite3)

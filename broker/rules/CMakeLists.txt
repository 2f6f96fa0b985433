# Rules and checks read payloads as connectors do.
skein_library(payload UNIT adapters SOURCES payload.cc PUBLIC_DEPS absl::status DEPS skein::base skein::json skein::mqtt absl::strings)

# Binary payloads as JSON. libprotobuf has the parser of .proto files, but Debian ships its header with libprotoc.
find_path(PROTO_IMPORTER_INCLUDE google/protobuf/compiler/importer.h REQUIRED)
skein_library(formats UNIT adapters
  SOURCES
    formats/cbor.cc formats/decoding.cc formats/formats.cc formats/msgpack.cc formats/protobuf.cc formats/protobuf_wire.cc
    formats/sparkplug.cc json_members.cc
  COLD_SOURCES formats/schema.cc
  PUBLIC_DEPS skein::mqtt absl::statusor
  DEPS skein::base skein::json skein::payload skein::routing absl::int128 absl::str_format absl::strings absl::time
    nlohmann_json::nlohmann_json protobuf::libprotobuf)

# SQL on one message, for the rules of connectors and the checks of shards.
skein_library(rules UNIT adapters
  SOURCES
    budget.cc checks.cc field_functions.cc letter_case.cc message_table.cc portable_functions.cc query.cc time_formats.cc
    value_functions.cc
  COLD_SOURCES
    operand_types.cc portable_sql.cc sql_edits.cc sql_meanings.cc sql_mistakes.cc sql_text.cc sql_tokens.cc sql_warnings.cc
    version_doubts.cc
  PUBLIC_DEPS skein::base skein::formats skein::mqtt absl::statusor
  DEPS skein::json skein::payload skein::routing absl::strings absl::time nlohmann_json::nlohmann_json SQLite::SQLite3
    ${UNISTRING_LIBRARY})

# Fuzz targets. `cmake --preset fuzz` builds them with libFuzzer; any other build replays the kept corpora.
#
#   codec_fuzzer -max_total_time=600 corpus/codec     find
#   codec_fuzzer -merge=1 corpus/codec FOUND          keep what adds coverage

skein_fuzzer(codec_fuzzer
  SOURCES codec_fuzzer.cc
  DEPS skein::mqtt skein_test_support
  CORPUS corpus/codec)
skein_fuzzer(peer_fuzzer
  SOURCES message_mutator.cc peer_fuzzer.cc
  DEPS skein::cluster_proto skein::cluster_wire skein_shard_harness skein_test_support
  CORPUS corpus/peer)
skein_fuzzer(topic_fuzzer SOURCES topic_fuzzer.cc DEPS skein::routing CORPUS corpus/topic)
skein_fuzzer(session_fuzzer
  SOURCES session_fuzzer.cc session_model.cc
  DEPS skein_shard_harness skein_test_support
  CORPUS corpus/session)
skein_fuzzer(transport_fuzzer SOURCES transport_fuzzer.cc DEPS skein::net CORPUS corpus/transport)
skein_fuzzer(credentials_fuzzer
  SOURCES credentials_fuzzer.cc
  DEPS skein::auth
  CORPUS corpus/credentials)
skein_fuzzer(rules_fuzzer SOURCES rules_fuzzer.cc DEPS skein::auth CORPUS corpus/rules)
skein_fuzzer(bridge_fuzzer SOURCES bridge_fuzzer.cc DEPS skein::connectors_core skein_test_support CORPUS corpus/bridge)
skein_fuzzer(sql_fuzzer SOURCES sql_fuzzer.cc DEPS skein::connectors_core skein::routing CORPUS corpus/sql)
skein_fuzzer(template_fuzzer SOURCES template_fuzzer.cc DEPS skein::connectors_core CORPUS corpus/template)
target_compile_options(template_fuzzer PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>) # g++ 12 sees it in its own <regex>
foreach(type Cbor Msgpack Protobuf Sparkplug)
  string(TOLOWER ${type} name)
  skein_fuzzer(${name}_fuzzer SOURCES format_fuzzer.cc DEPS skein::formats skein::json CORPUS corpus/${name})
  target_compile_definitions(${name}_fuzzer PRIVATE FUZZED_FORMAT=k${type})
endforeach()
skein_fuzzer(admin_http_fuzzer SOURCES admin_http_fuzzer.cc DEPS skein::admin nlohmann_json::nlohmann_json CORPUS corpus/admin_http)
skein_fuzzer(http_body_fuzzer SOURCES http_body_fuzzer.cc DEPS skein::net CORPUS corpus/http_body)
skein_fuzzer(http_listener_fuzzer SOURCES http_listener_fuzzer.cc DEPS skein::http_listener CORPUS corpus/http_listener)
skein_fuzzer(users_fuzzer SOURCES users_fuzzer.cc DEPS skein::admin skein::json skein::user_import skein::user_json CORPUS corpus/users)

# Turns the packet table of the unit tests into seeds: codec_seeds FOLDER.
add_executable(codec_seeds codec_seeds.cc)
target_link_libraries(codec_seeds PRIVATE skein_flags skein_test_support skein_packet_table)

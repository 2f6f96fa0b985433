skein_library(bench
  SOURCES
    broker_usage.cc
    demo_scenario.cc
    devices/books.cc
    devices/client_pool.cc
    devices/names.cc
    devices/outcome.cc
    devices/population.cc
    devices/scenario.cc
    devices/sockets.cc
    endpoint.cc
    fleet.cc
    histogram.cc
    idle_scenario.cc
    ledger.cc
    opening.cc
    options.cc
    report.cc
    tls.cc
    traffic_scenario.cc
    wire.cc
  DEPS absl::str_format CLI11::CLI11 OpenSSL::SSL
  PUBLIC_DEPS absl::status absl::statusor absl::strings nlohmann_json::nlohmann_json)

add_executable(skeinmq-bench main.cc)
target_link_libraries(skeinmq-bench PRIVATE skein_flags skein::bench)
install(TARGETS skeinmq-bench RUNTIME DESTINATION bin)

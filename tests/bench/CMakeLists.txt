add_executable(micro_codec micro_codec.cc)
target_link_libraries(micro_codec PRIVATE skein_flags skein::mqtt skein_test_support benchmark::benchmark)
add_executable(micro_routing micro_routing.cc)
target_link_libraries(micro_routing PRIVATE skein_flags skein::routing benchmark::benchmark)
add_executable(store_bench store_bench.cc)
target_link_libraries(store_bench PRIVATE skein_flags skein::storage_rocksdb)
add_library(skein_slow_sync MODULE slow_sync.cc)
target_link_libraries(skein_slow_sync PRIVATE ${CMAKE_DL_LIBS})
add_library(skein_call_counts MODULE call_counts.cc)
target_link_libraries(skein_call_counts PRIVATE ${CMAKE_DL_LIBS})

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME bench-smoke COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/smoke_test.py)
set_tests_properties(bench-smoke PROPERTIES
  LABELS integration
  TIMEOUT 600
  ENVIRONMENT "SKEINMQD=$<TARGET_FILE:skeinmqd>;SKEINMQ_BENCH=$<TARGET_FILE:skeinmq-bench>")

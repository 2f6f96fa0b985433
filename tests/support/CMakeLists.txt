# What unit tests and fuzz targets share.
add_library(skein_test_support STATIC client_packets.cc decode_any.cc server_packets.cc)
target_link_libraries(skein_test_support PUBLIC skein::mqtt PRIVATE skein_flags)

# A power cut for tests: the file system, skeinmqd on it, and what cuts after the kill.
add_library(skein_power_cut STATIC power_cut_fs.cc power_cut_journal.cc)
target_include_directories(skein_power_cut PUBLIC "${PROJECT_SOURCE_DIR}")
target_link_libraries(skein_power_cut PUBLIC RocksDB::rocksdb-shared PRIVATE skein_flags)
add_executable(power_cut_apply power_cut_tool.cc)
target_link_libraries(power_cut_apply PRIVATE skein_power_cut skein_flags)
add_executable(skeinmqd_power_cut outbox_recorder.cc skeinmqd_power_cut.cc)
target_link_libraries(skeinmqd_power_cut PRIVATE absl::strings skein_power_cut skein::shard_core skein::skeinmqd_run skein_flags)

# A disk and an event loop that hang, for tests of what a node says then.
add_library(skein_hang MODULE hang.cc)
target_link_libraries(skein_hang PRIVATE dl) # skein_flags would link instrumented objects
target_compile_options(skein_hang PRIVATE $<TARGET_PROPERTY:skein_flags,INTERFACE_COMPILE_OPTIONS>)
target_compile_options(skein_hang PRIVATE -fno-sanitize=all) # it is called before a sanitizer has started
target_link_options(skein_hang PRIVATE -fno-sanitize=all)

add_library(skein_packet_table STATIC packet_table_connect.cc packet_table_other.cc packet_table_publish.cc)
target_link_libraries(skein_packet_table PUBLIC skein::mqtt PRIVATE skein_flags)

skein_test(mqtt_test
  SOURCES
    constants_test.cc
    decode_properties_test.cc
    decode_table_test.cc
    decode_values_test.cc
    due_test.cc
    encode_publish_test.cc
    encode_test.cc
    frame_test.cc
    message_cache_test.cc
    message_test.cc
    out_queue_test.cc
    utf8_test.cc
  DEPS skein::mqtt skein_test_support skein_packet_table)

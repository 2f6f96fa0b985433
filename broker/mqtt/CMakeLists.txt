skein_library(mqtt UNIT core
  SOURCES
    client_codec.cc
    constants.cc
    decode_connect.cc
    decode_other.cc
    decode_publish.cc
    decode_subscribe.cc
    due.cc
    encode.cc
    encode_publish.cc
    frame.cc
    message.cc
    message_cache.cc
    out_queue.cc
    properties.cc
    utf8.cc
  PUBLIC_DEPS skein::base absl::inlined_vector
  DEPS absl::strings absl::time)

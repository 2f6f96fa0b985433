set(sources memory_limit_test.cc reload_test.cc)
if(NOT SKEIN_SANITIZE) # which keeps what was freed
  list(APPEND sources client_memory_test.cc)
endif()
skein_test(skeinmqd_test SOURCES ${sources} DEPS skein::config skein::security skein::skeinmqd_flags skein::skeinmqd_run)

set(sources memory_limit_test.cc)
if(NOT SKEIN_SANITIZE) # which keeps what was freed
  list(APPEND sources client_memory_test.cc)
endif()
skein_test(process_test SOURCES ${sources} DEPS skein::process)

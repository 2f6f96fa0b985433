skein_subdirectories(definitions http_listener mosquitto process)
if(SKEIN_PURE_TESTS)
  skein_subdirectories(config)
endif()

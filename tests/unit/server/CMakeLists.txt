skein_subdirectories(mosquitto process)
if(SKEIN_PURE_TESTS)
  skein_subdirectories(config)
endif()

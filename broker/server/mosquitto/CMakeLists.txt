skein_library(mosquitto
  COLD_SOURCES access.cc bridges.cc conf.cc go_auth.cc import.cc listeners.cc options.cc
  PUBLIC_DEPS absl::statusor skein::config
  DEPS absl::strings skein::auth skein::connectors skein::user_import yaml-cpp)

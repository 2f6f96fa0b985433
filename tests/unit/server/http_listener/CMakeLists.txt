skein_test(http_listener_test SOURCES gateway_test.cc DEPS skein::http_listener absl::strings)

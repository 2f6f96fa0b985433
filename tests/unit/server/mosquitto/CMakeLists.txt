skein_test(mosquitto_test SOURCES import_test.cc DEPS skein::config skein::mosquitto)

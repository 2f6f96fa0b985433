skein_test(skeinmqd_test SOURCES reload_test.cc DEPS skein::config skein::security skein::skeinmqd_flags skein::skeinmqd_run)

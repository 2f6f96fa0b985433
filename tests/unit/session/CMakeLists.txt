skein_test(session_test
  SOURCES connect_rules_test.cc inbound_test.cc outbound_test.cc session_test.cc
  DEPS skein::session)

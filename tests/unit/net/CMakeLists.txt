skein_test(net_test
  SOURCES
    clock_watch_test.cc event_loop_test.cc file_limit_test.cc http_body_test.cc listener_test.cc mailbox_test.cc node_connections_test.cc
    proxy_header_test.cc socket_test.cc tcp_options_test.cc tls_devices_test.cc tls_test.cc tls_tickets_test.cc websocket_test.cc
  DEPS skein::net OpenSSL::SSL)

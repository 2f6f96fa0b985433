skein_library(net UNIT config
  SOURCES event_loop.cc socket.cc tcp_options.cc tls_transport.cc websocket.cc websocket_frames.cc
  COLD_SOURCES
    connect.cc http_body.cc http_head.cc listener.cc pem_files.cc proxy_header.cc tls_certificates.cc tls_anchors.cc tls_context.cc
    tls_files.cc tls_psk.cc tls_sessions.cc tls_tickets.cc websocket_handshake.cc
  PUBLIC_DEPS skein::base absl::status absl::statusor
  DEPS absl::strings absl::time OpenSSL::Crypto OpenSSL::SSL Threads::Threads)

skein_library(net_http UNIT config COLD_SOURCES http_session.cc PUBLIC_DEPS skein::base skein::net absl::statusor DEPS CURL::libcurl)

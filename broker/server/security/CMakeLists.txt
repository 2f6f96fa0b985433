skein_library(security UNIT config
  COLD_SOURCES absent_files.cc file_remarks.cc listener_tls.cc security.cc token_options.cc
  PUBLIC_DEPS skein::auth skein::base skein::config skein::http_listener skein::logins skein::net skein::shard_core skein::users
  DEPS absl::strings absl::time skein::user_import)

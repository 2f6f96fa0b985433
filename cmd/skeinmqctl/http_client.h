// Asks a running node's admin API.
//
// Purpose: one request, one answer, over HTTP or HTTPS. Thread: called from main. Limits: kSeconds
// for all of it. Errors: what an operator can do about it; a status that the
// node answers with is no error here.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/net/http_session.h"

namespace skein::ctl {

inline constexpr const char* kLocalNode = "http://127.0.0.1:9883";
// The Debian package makes it.
inline constexpr const char* kPackageToken = "/etc/skeinmq/admin-token";

struct ServerOptions {
  std::string url = kLocalNode;
  // Empty: kPackageToken to the node of this machine, if there is one that may be read; else none.
  std::string token_file;
  // PEM, with https. ca_file: empty: what the system trusts. cert_file, key_file: both or none.
  std::string ca_file, cert_file, key_file;
};

struct HttpRequest {
  std::string method = "GET";
  std::string path;
  std::vector<std::pair<std::string, std::string>> query = {};
  std::string body = {};
};

using HttpAnswer = net::HttpReply;

class HttpClient {
 public:
  static constexpr int kSeconds = 20;

  explicit HttpClient(ServerOptions options);

  absl::StatusOr<HttpAnswer> Ask(const HttpRequest& request) const;

 private:
  ServerOptions options_;
};

}  // namespace skein::ctl

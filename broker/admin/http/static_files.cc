#include "broker/admin/http/static_files.h"

#include <algorithm>

#include "broker/admin/answers.h"
#include "broker/admin/http/gzip.h"

namespace skein::admin {
namespace {

// Nothing from elsewhere, nothing inline, no frame around it. WebSockets are for trying topics.
constexpr std::string_view kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "connect-src 'self' ws: wss:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";
constexpr std::string_view kForever = "public, max-age=31536000, immutable";

bool Names(std::string_view if_none_match, std::string_view etag) {
  return if_none_match == "*" || if_none_match.find(etag) != if_none_match.npos;
}

std::string PolicyWith(const StaticFiles::Origins& origins) {
  std::string policy(kPolicy);
  for (const std::string& origin : origins)
    policy.insert(policy.find(" ws: "), " " + origin);
  return policy;
}

Response Serve(const StaticFile& file, const Request& request,
               const StaticFiles::Origins& origins) {
  Response response;
  response.content_type = file.content_type;
  response.headers = {
      {"Content-Security-Policy", PolicyWith(origins)},
      {"X-Content-Type-Options", "nosniff"},
      {"Referrer-Policy", "no-referrer"},
      {"Cross-Origin-Opener-Policy", "same-origin"},
      {"Cross-Origin-Resource-Policy", "same-origin"},
      {"Vary", "Accept-Encoding"},
      {"ETag", std::string(file.etag)},
      {"Cache-Control", std::string(file.name.empty() ? "no-cache" : kForever)},
  };
  if (Names(request.if_none_match, file.etag)) {
    response.status = 304;
  } else if (TakesGzip(request.accept_encoding)) {
    response.headers.emplace_back("Content-Encoding", "gzip");
    response.fixed_body = file.gzipped;
  } else {
    response.fixed_body = file.plain;
  }
  return response;
}

}  // namespace

std::optional<Response> StaticFiles::Answer(const Request& request, const Origins& origins) const {
  const std::string_view path = request.path;
  const bool root = path == "/" || path == kPath.substr(0, kPath.size() - 1);
  if (files_.empty() || (!root && !path.starts_with(kPath))) return std::nullopt;
  if (request.method != "GET" && request.method != "HEAD") {
    Response wrong = Fail(405, "only GET is possible");
    wrong.allow = "GET, HEAD";
    return wrong;
  }
  // Relative, because a proxy may serve all this below a path of its own.
  if (root) return Response{.status = 308, .headers = {{"Location", std::string(kPath.substr(1))}}};
  const std::string_view name = path.substr(kPath.size());
  const auto found = std::find_if(files_.begin(), files_.end(),
                                  [&](const StaticFile& file) { return file.name == name; });
  if (found == files_.end()) return Fail(404, "there is no such file");
  return Serve(*found, request, origins);
}

}  // namespace skein::admin

#include "broker/admin/http/http_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/answers.h"
#include "broker/base/typed_text.h"
#include "broker/net/http_head.h"

namespace skein::admin {
namespace {

using net::DecodePercent;
using net::EqualsIgnoringCase;

// RFC 9110 15: what is answered here.
constexpr std::pair<int, std::string_view> kReasons[] = {
    {200, "OK"},
    {201, "Created"},
    {202, "Accepted"},
    {304, "Not Modified"},
    {308, "Permanent Redirect"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {409, "Conflict"},
    {412, "Precondition Failed"},
    {413, "Content Too Large"},
    {414, "URI Too Long"},
    {415, "Unsupported Media Type"},
    {431, "Request Header Fields Too Large"},
    {503, "Service Unavailable"},
};

std::string_view ReasonOf(int status) {
  const auto* const found = std::find_if(std::begin(kReasons), std::end(kReasons),
                                         [&](const auto& each) { return each.first == status; });
  return found == std::end(kReasons) ? "" : found->second;
}

std::multimap<std::string, std::string> QueryOf(std::string_view text) {
  std::multimap<std::string, std::string> query;
  while (!text.empty()) {
    std::string part(TakeField(&text, '&'));
    std::replace(part.begin(), part.end(), '+', ' ');
    const size_t equals = std::min(part.find('='), part.size());
    if (part.empty()) continue;
    query.emplace(DecodePercent(std::string_view(part).substr(0, equals)),
                  DecodePercent(std::string_view(part).substr(std::min(equals + 1, part.size()))));
  }
  return query;
}

uint32_t LargestBodyFor(std::string_view path) {
  if (path == "/api/v1/publish") return kMaxPublishBodyBytes;
  if (path == "/api/v1/user-import") return kMaxImportBodyBytes;
  if (path == "/api/v1/rules/try") return kMaxTrialBodyBytes;
  if (path.starts_with("/api/v1/definition")) return kMaxDefinitionBodyBytes;
  const bool of_users = path.starts_with("/api/v1/user") || path.starts_with("/api/v1/roles/");
  return of_users ? kMaxUserBodyBytes : kMaxBodyBytes;
}

// Where a header belongs that may come once; null: elsewhere.
std::string* FieldOf(std::string_view name, Request* request) {
  const std::pair<std::string_view, std::string*> fields[] = {
      {"Host", &request->host},
      {"Origin", &request->origin},
      {"Sec-Fetch-Site", &request->fetch_site},
      {"Authorization", &request->authorization},
      {"Accept-Encoding", &request->accept_encoding},
      {"If-Match", &request->if_match},
      {"If-None-Match", &request->if_none_match},
  };
  for (const auto& [known, field] : fields) {
    if (EqualsIgnoringCase(name, known)) return field;
  }
  return nullptr;
}

std::optional<Response> ReadHeader(std::string_view name, std::string_view value,
                                   RequestHead* head) {
  const auto is = [&](std::string_view known) { return EqualsIgnoringCase(name, known); };
  if (std::string* const field = FieldOf(name, &head->request); field != nullptr) {
    if (!field->empty()) return Fail(400, "a header is given twice");
    *field = value;
  } else if (is("X-Forwarded-For")) {
    head->request.forwarded_for.append(",").append(value);
  } else if (is("Content-Encoding") && !EqualsIgnoringCase(value, "identity")) {
    return Fail(415, "a body is taken as it is, not packed");
  } else if (is("Content-Type") && EqualsIgnoringCase(value.substr(0, 10), "multipart/")) {
    return Fail(415, "a body is taken as a whole, not in parts");
  } else if (is("Expect")) {
    head->asks_first = EqualsIgnoringCase(value, "100-continue");
  }
  return std::nullopt;
}

}  // namespace

RequestHead ReadRequestHead(std::string_view text, std::string_view base_path) {
  RequestHead head;
  net::HttpHead parts;
  if (!net::ParseHttpHead(text, &parts).empty()) {
    head.refusal = Fail(400, "the request is not understood");
    return head;
  }
  // As it was sent: a client id may have a slash in it, as %2F.
  const std::string_view path = parts.target.substr(0, parts.target.find('?'));
  if (parts.target.size() > kMaxTargetBytes || path.size() > kMaxPathBytes) {
    head.refusal = Fail(414, "the path is too long");
    return head;
  }
  head.request.method = parts.method;
  if (!base_path.empty() && path == base_path) {
    head.refusal = Response{.status = 308, .headers = {{"Location", std::string(path) + "/"}}};
    return head;
  }
  const bool below = path.starts_with(std::string(base_path) + "/");
  head.request.path = path.substr(below ? base_path.size() : 0);
  head.request.query = QueryOf(parts.target.substr(std::min(path.size() + 1, parts.target.size())));
  for (const auto& [name, value] : parts.headers) {
    head.refusal = ReadHeader(name, value, &head);
    if (head.refusal) return head;
  }
  head.body = net::HttpBody(parts);
  head.body.SetLimit(LargestBodyFor(head.request.path), "allowed");
  if (const auto& flaw = head.body.flaw()) head.refusal = Fail(flaw->status, flaw->why);
  return head;
}

std::string_view BytesOf(const Response& response) {
  return response.fixed_body.empty() ? response.body : response.fixed_body;
}

std::string FormatHead(const Response& response) {
  std::string text;
  const auto add = [&](absl::string_view name, absl::string_view value) {
    absl::StrAppend(&text, name, ": ", value, "\r\n");
  };
  absl::StrAppend(&text, "HTTP/1.1 ", response.status, " ", std::string(ReasonOf(response.status)),
                  "\r\n");
  add("Connection", "close");
  add("Content-Type", response.content_type.empty() ? "application/json" : response.content_type);
  if (response.status != 304) add("Content-Length", absl::StrCat(BytesOf(response).size()));
  bool cached = false;
  for (const auto& [name, value] : response.headers) {
    add(name, value);
    cached |= name == "Cache-Control";
  }
  if (!cached) add("Cache-Control", "no-store");
  if (response.status == 401) add("WWW-Authenticate", "Bearer");
  if (!response.allow.empty()) add("Allow", response.allow);
  return text + "\r\n";
}

}  // namespace skein::admin

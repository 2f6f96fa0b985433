// What the admin port reads of a request: head, path, query, headers, and the body of a publish.
//
// The input is the request. Its head is found at the same place however it arrives, what is taken
// is within its limits, and no answer has a header that the request has written.
#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "broker/admin/api.h"
#include "broker/admin/http/gzip.h"
#include "broker/admin/http/http_text.h"
#include "broker/admin/http/static_files.h"
#include "broker/admin/messages/publish_body.h"
#include "broker/admin/operations/messages.h"
#include "broker/admin/operations/status.h"
#include "broker/admin/sign_in/token.h"
#include "broker/base/address_range.h"
#include "broker/base/check.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/utf8.h"
#include "broker/net/http_head.h"

namespace skein::admin {
namespace {

constexpr std::string_view kToken = "0123456789abcdef";
constexpr StaticFile kFiles[] = {{"", "text/html", "\"1\"", "page", "packed"},
                                 {"a.js", "text/javascript", "\"2\"", "script", "packed"}};

void CheckAnswer(const Response& response) {
  const std::string head = FormatHead(response);
  SKEIN_CHECK(net::HttpHeadSize(head) == head.size());
  // The status line, six headers at most that FormatHead() adds, and the blank line.
  SKEIN_CHECK(static_cast<size_t>(std::count(head.begin(), head.end(), '\n')) <=
              response.headers.size() + 8);
  SKEIN_CHECK(response.status < 400 || ops::Json::accept(BytesOf(response)));
}

template <typename T>
void CheckRefusal(const absl::StatusOr<T>& read) {
  if (!read.ok()) CheckAnswer(Fail(read.status()));
}

struct FuzzedList : ops::Operation {
  SKEIN_OPERATION(FuzzedList, .method = "GET", .path = "/api/v1/clients/{id}/queue");
  struct Parameters : ops::PageQuery {
    SKEIN_LOCAL_STRUCT(Parameters, kRequest);
    SKEIN_FIELD(std::string, id);
    SKEIN_FIELD(std::optional<bool>, connected);
    SKEIN_INHERIT(ops::PageQuery);
  };
  using Answer = ops::Bytes;
};

struct FuzzedItem : FuzzedList {
  SKEIN_OPERATION(FuzzedItem, .method = "GET", .path = "/api/v1/clients/{id}");
};

void CheckPath(const Request& request) {
  const ApiOptions options;
  Router router(&options);
  const auto none = [](const ApiOptions&, const auto&) { return Response(); };
  router.Add<FuzzedItem>(&options, none);
  router.Add<FuzzedList>(&options, none);
  router.Add<ops::GetMetrics>(&options, none);
  const Router::Found found = router.Find(request.method, request.path);
  for (const std::string& value : found.values) {
    SKEIN_CHECK(!value.empty() && value.size() < request.path.size());
    CheckAnswer(Fail(404, value));
  }
  if (const auto file = StaticFiles(kFiles).Answer(request)) CheckAnswer(*file);
}

void CheckQueryAndHeaders(const Request& request) {
  FuzzedList::Parameters query;
  const absl::Status read =
      ops::ReadParameters(ops::SignatureOf<FuzzedList>(), request, {"id"}, &query);
  SKEIN_CHECK(query.limit >= 1 && query.limit <= kMostRows);
  if (!read.ok()) CheckAnswer(Fail(read));
  CheckRefusal(PlaceOf(query.cursor));
  CheckRefusal(AfterOf(query.cursor));
  (void)TakesGzip(request.accept_encoding);
  SKEIN_CHECK(!ShowsToken(request.authorization, kToken) ||
              request.authorization.find(kToken) != std::string::npos);
  (void)ForwardedFor({}, request.forwarded_for, ParseRanges({"::/1", "10.0.0.0/8"}).value());
}

void CheckBody(const Request& request) {
  ops::Publish body;
  const absl::Status read = ops::ReadBody(ops::SignatureOf<ops::PublishMessage>(), request, &body);
  if (!read.ok()) return CheckAnswer(Fail(read));
  const absl::StatusOr<PublishBody> publish = ReadPublish(body);
  CheckRefusal(publish);
  if (!publish.ok()) return;
  const mqtt::TextScan topic = mqtt::ScanText(publish->topic);
  SKEIN_CHECK(topic.valid && !topic.wildcard && mqtt::AreForwardable(publish->properties));
}

void Fuzz(std::string_view input) {
  const size_t size = net::HttpHeadSize(input);
  size_t in_pieces = 0;
  for (size_t seen = 0; in_pieces == 0 && seen < input.size(); seen += 3)
    in_pieces = net::HttpHeadSize(input.substr(0, seen + 3), seen);
  SKEIN_CHECK(in_pieces == size);
  if (size == 0 || size > kMaxHeadBytes) return;
  RequestHead head = ReadRequestHead(input.substr(0, size));
  if (head.refusal) return CheckAnswer(*head.refusal);
  SKEIN_CHECK(head.request.path.size() <= kMaxPathBytes);
  SKEIN_CHECK(head.body.announced_bytes() <=
              (head.request.path == "/api/v1/publish" ? kMaxPublishBodyBytes : kMaxBodyBytes));
  head.request.body = input.substr(size);  // whatever Content-Length says, which mutations spoil
  CheckPath(head.request);
  CheckQueryAndHeaders(head.request);
  CheckBody(head.request);
}

}  // namespace
}  // namespace skein::admin

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::admin::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}

#include "broker/connectors/io/http_target.h"
#include "broker/connectors/decoded_payloads.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/base/base64.h"
#include "broker/base/octets.h"
#include "broker/base/time_text.h"
#include "broker/base/typed_text.h"
#include "broker/connectors/confidential.h"
#include "broker/connectors/message_json.h"
#include "broker/mqtt/client_codec.h"
#include "broker/net/clock.h"

namespace skein::connectors {
namespace {

constexpr TimeMs kLongestRetryAfterMs = 600'000;

// "whsec_" and base64, or the text itself.
std::optional<std::string> SigningKey(const std::string& secret) {
  return secret.starts_with("whsec_") ? StrictBase64(secret.substr(6)) : secret;
}

// What a client has chosen must not end the header's line. HTTP drops blanks around a value.
std::string HeaderValue(std::string_view text) {
  std::string value;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool plain = c == ' ' ? i > 0 && i + 1 < text.size() : c > ' ' && c <= '~' && c != '%';
    value += plain ? std::string(1, c) : "%" + absl::BytesToHexString({&c, 1});
  }
  return value;
}

void AddDefaultHeader(const std::string& name, const std::string& value, net::HttpCall* call) {
  const auto same = [&](const std::string& line) {
    return absl::StartsWithIgnoreCase(line, name + ":");
  };
  if (std::none_of(call->headers.begin(), call->headers.end(), same))
    call->headers.push_back(name + ": " + value);
}

void AddRawHeaders(const mqtt::Message& message, bool with_origin, net::HttpCall* call) {
  constexpr size_t kLongestType = 256;
  const std::string_view type = mqtt::PropertiesOf(message).content_type.substr(0, kLongestType);
  AddDefaultHeader("Content-Type", type.empty() ? "application/octet-stream" : HeaderValue(type),
                   call);
  call->headers.push_back("mqtt-topic: " + HeaderValue(message.topic()));
  call->headers.push_back("mqtt-time: " + TimeText(message.received_at()));
  call->headers.push_back(message.retain() ? "mqtt-retain: true" : "mqtt-retain: false");
  const mqtt::Origin origin = with_origin ? message.origin() : mqtt::Origin();
  if (origin.known()) call->headers.push_back("mqtt-client-id: " + HeaderValue(origin.client_id));
  if (!origin.user_name.empty())
    call->headers.push_back("mqtt-username: " + HeaderValue(origin.user_name));
}

// InfluxDB would accept and ignore such a line. Only a client's value at its beginning makes one.
bool HasCommentLine(std::string_view lines) {
  return lines.starts_with('#') || lines.find("\n#") != lines.npos;
}

// Of one message, its own.
std::string RequestId(const Batch& batch) {
  std::string ids;
  for (const Delivery& delivery : batch)
    ids += IdOf(delivery);
  if (batch.size() == 1) return ids;
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(Octets(ids), ids.size(), digest);
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest), sizeof digest / 2});
}

Result RefusalOf(int status, std::string_view cause, const Spec& spec) {
  constexpr size_t kShown = 200;
  return {Verdict::kRefused, absl::StrCat("HTTP ", status, cause.empty() ? "" : ": ",
                                          HeaderValue(WithoutSecrets(cause, kShown, spec)))};
}

Result ResultOf(const absl::StatusOr<net::HttpReply>& reply, const Spec& spec) {
  if (!reply.ok()) return {Verdict::kLater, std::string(reply.status().message())};
  const int status = reply->status;
  if (status / 100 == 2) return {};
  if (status == 400 || status == 413 || status == 415 || status == 422 || status == 431)
    return RefusalOf(status, reply->body, spec);
  const std::string why = absl::StrCat("HTTP ", status);
  const bool later = status == 408 || status == 425 || status == 429 || status >= 500;
  // By their definition these are about the URL, the login or the server's load.
  const bool not_about_body = status / 100 == 3 || status == 401 || status == 407 ||
                              status == 429 || status == 503 || reply->retry_after_ms > 0;
  return {later ? Verdict::kLater : Verdict::kBadTarget, why,
          std::min(reply->retry_after_ms, kLongestRetryAfterMs), /*rows=*/0,
          /*ambiguous=*/!not_about_body};
}

}  // namespace

absl::Status HttpTarget::Check(const Spec& spec) {
  if (spec.url.size() != 1 ||
      !(spec.url[0].starts_with("http://") || spec.url[0].starts_with("https://")))
    return absl::InvalidArgumentError("url: allowed: one of http://... or https://...");
  for (const std::string& header : spec.headers) {
    if (header.find_first_of("\r\n") != header.npos)
      return absl::InvalidArgumentError("headers: a value has a line break");
  }
  for (const std::string& secret : spec.signing_secret) {
    if (SigningKey(secret).value_or("").size() < 16)
      return absl::InvalidArgumentError(
          "signing_secret: allowed: 16 bytes or more, as text or as whsec_ and base64");
  }
  if (spec.format != Format::kLines) return absl::OkStatus();
  if (HasCommentLine(spec.payload))
    return absl::InvalidArgumentError("payload: with format: lines, no line may begin with #");
  const absl::StatusOr<Template> parsed = Template::Parse(spec.payload);
  const absl::Status status = parsed.ok() ? parsed->CheckForLines() : parsed.status();
  if (status.ok()) return status;
  return absl::InvalidArgumentError(absl::StrCat("payload: ", status.message()));
}

std::vector<std::string> HttpTarget::Warnings(const Spec& spec) {
  std::vector<std::string> warnings;
  for (const std::string& secret : spec.signing_secret) {
    // Hexadecimal digits are base64 by chance only.
    if (StrictBase64(secret) && secret.find_first_not_of("0123456789abcdefABCDEF") != secret.npos)
      warnings.emplace_back(
          "signing_secret looks like base64 but is used as text; Standard Webhooks libraries "
          "decode it and refuse the signature unless it begins with whsec_ here");
  }
  for (const std::string& header : spec.headers) {
    const absl::StatusOr<Template> parsed = Template::Parse(header);
    if (parsed.ok() && !parsed->constant())
      warnings.push_back("headers: the value of " + SplitLine(header).first +
                         " is sent as it is; a webhook's headers are no templates");
  }
  if (const auto parsed = Template::Parse(spec.payload);
      parsed.ok() && spec.format == Format::kLines) {
    for (const std::string& warning : parsed->WarningsForLines())
      warnings.push_back("payload: " + warning);
  }
  return warnings;
}

HttpTarget::HttpTarget(const Spec& spec)
    : spec_(spec), payload_(Template::Parse(spec.payload).value()) {}

void HttpTarget::Sign(const std::string& id, net::HttpCall* call) const {
  const std::string seconds = std::to_string(net::Clock::Wall() / 1'000);
  call->headers.push_back("webhook-id: " + id);
  call->headers.push_back("webhook-timestamp: " + seconds);
  if (spec_.signing_secret.empty()) return;
  const std::string content = absl::StrCat(id, ".", seconds, ".", call->body);
  std::string& header = call->headers.emplace_back("webhook-signature:");
  for (const std::string& secret : spec_.signing_secret) {
    const std::string key = SigningKey(secret).value();
    unsigned char digest[SHA256_DIGEST_LENGTH] = {};
    HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Octets(content), content.size(),
         digest, nullptr);
    header += " v1," + Base64({reinterpret_cast<const char*>(digest), sizeof digest});
  }
}

HttpTarget::Request HttpTarget::RequestOf(const Batch& batch, std::vector<Result>* results) const {
  MessageArray array({.origin = spec_.publisher});
  Request request;
  for (size_t i = 0; i < batch.size(); ++i) {
    Values values(batch[i]);
    absl::StatusOr<std::string> payload =
        spec_.format == Format::kLines ? payload_.RenderLines(&values) : payload_.Render(&values);
    if (payload.ok() && spec_.format == Format::kLines && HasCommentLine(*payload))
      payload = absl::InvalidArgumentError("the line would begin with #, which makes it a comment");
    const bool decoded = batch[i].decoded != nullptr && EmbedsPayload(spec_);
    if (decoded && !batch[i].decoded->status.ok()) payload = batch[i].decoded->status;
    if (!payload.ok()) {
      (*results)[i] = {Verdict::kInvalid, std::string(payload.status().message())};
      continue;
    }
    request.sent.push_back(batch[i]);
    if (spec_.format == Format::kJson) {
      array.Add(batch[i], decoded ? *PayloadOf(batch[i]) : Payload::Read(*payload));
    } else if (spec_.format == Format::kRaw) {
      request.body = *std::move(payload);
    } else if (!payload_.is_line_protocol()) {
      absl::StrAppend(&request.body, *payload, payload->ends_with('\n') ? "" : "\n");
    } else {
      for (std::string_view rest = *payload; !rest.empty();) {
        const std::string_view line = TakeLine(&rest);
        if (WithoutBlanks(line).empty()) continue;  // InfluxDB would not number it
        request.body.append(line) += '\n';
        request.message_of_line.push_back(i);
      }
    }
  }
  if (spec_.format == Format::kJson) request.body = std::move(array).Finish();
  return request;
}

Trial HttpTarget::Try(const Delivery& delivery) const {
  std::vector<Result> results(1);
  Request request = RequestOf({delivery}, &results);
  if (request.sent.empty()) return {results[0]};
  return {.result = {}, .body = std::move(request.body)};
}

absl::StatusOr<net::HttpReply> HttpTarget::Post(const Request& request, const WriteEndpoint& to) {
  const Batch& sent = request.sent;
  net::HttpCall call{.method = "POST",
                     .url = to.url,
                     .headers = spec_.headers,
                     .ca_file = spec_.ca_file,
                     .cert_file = spec_.cert_file,
                     .key_file = spec_.key_file,
                     .total_ms = spec_.timeout_ms};
  call.body = request.body;
  if (!to.token.empty()) AddDefaultHeader("Authorization", "Token " + to.token, &call);
  if (spec_.format == Format::kRaw) AddRawHeaders(*sent[0].message, spec_.publisher, &call);
  if (spec_.format == Format::kLines)
    AddDefaultHeader("Content-Type", "text/plain; charset=utf-8", &call);
  AddDefaultHeader("Content-Type", "application/json", &call);
  AddDefaultHeader("User-Agent", "skeinmqd", &call);
  call.headers.push_back("Expect:");  // libcurl would wait for 100 Continue
  Sign(RequestId(sent), &call);
  return session_.Perform(call);
}

Result HttpTarget::JudgeRefusedPoints(const Request& request, net::HttpReply reply,
                                      std::vector<Result>* results) {
  Result first = ResultOf(reply, spec_);
  const bool may_be_outage = MayBeWriteOutage(reply.body);
  if (const std::optional<WriteEndpoint> other = PartialWriteEndpoint(spec_.url[0], reply.body))
    reply = Post(request, *other).value_or(net::HttpReply());
  const RefusedLines refused =
      ReadPartialWrite(request.body, request.message_of_line.size(), reply.body);
  for (const auto& [line, cause] : refused) {
    Result& result = (*results)[request.message_of_line[line]];
    if (result.named) continue;
    result = RefusalOf(reply.status, cause, spec_);
    result.named = true;
  }
  if (!refused.empty()) return {};
  if (!may_be_outage || ResultOf(reply, spec_).verdict == Verdict::kRefused) return first;
  if (reply.status == 204) return {};  // a proxy may answer 200 to a path that it does not know
  return {.verdict = Verdict::kLater, .why = std::move(first.why), .ambiguous = true};
}

// Only the same answer counts, because some versions of InfluxDB refuse every empty request.
Result HttpTarget::CompareWithEmptyRequest(Result error) {
  if (!empty_answer_) empty_answer_ = ResultOf(Post({}, {spec_.url[0]}), spec_).why;
  if (*empty_answer_ != error.why) return error;
  // A server that gives no reasons may answer 400 both to an empty request and to a bad line.
  return {.verdict = Verdict::kBadTarget,
          .why = std::move(error.why),
          .ambiguous = error.verdict == Verdict::kRefused};
}

std::vector<Result> HttpTarget::Send(const Batch& batch) {
  std::vector<Result> results(batch.size());
  const Request request = RequestOf(batch, &results);
  if (request.sent.empty()) return results;
  const absl::StatusOr<net::HttpReply> reply = Post(request, {spec_.url[0]});
  Result result = ResultOf(reply, spec_);
  const bool points = spec_.format == Format::kLines && payload_.is_line_protocol();
  if (points && result.verdict == Verdict::kRefused)
    result = JudgeRefusedPoints(request, *reply, &results);
  // Many handlers answer 400 to any exception, such as that of a database that is down.
  result.vague = !points && reply.ok() && reply->status == 400;
  const bool refused = result.verdict == Verdict::kRefused ||
                       (result.verdict == Verdict::kBadTarget && result.ambiguous);
  if (refused && points) result = CompareWithEmptyRequest(std::move(result));
  // A run of refusals needs only one empty request.
  if (!MayBeCausedByMessage(result)) empty_answer_.reset();
  std::replace_if(results.begin(), results.end(), std::mem_fn(&Result::ok), result);
  return results;
}

}  // namespace skein::connectors

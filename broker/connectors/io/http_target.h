// A webhook: a batch is one POST.
//
// Purpose: body, headers and signature as docs/webhooks.md describes them (Standard Webhooks), and
// what a status means. Thread: see Target.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/connectors/control.h"
#include "broker/connectors/partial_write.h"
#include "broker/connectors/spec.h"
#include "broker/connectors/target.h"
#include "broker/connectors/template.h"
#include "broker/net/http_session.h"

namespace skein::connectors {

class HttpTarget final : public Target {
 public:
  // What is wrong with the URL, the headers, the signing secrets or the template of lines.
  static absl::Status Check(const Spec& spec);
  // What works, but hardly as it was meant. No text has a secret in it.
  static std::vector<std::string> Warnings(const Spec& spec);

  explicit HttpTarget(const Spec& spec);

  std::vector<Result> Send(const Batch& batch) override;
  void Cancel() override { session_.Cancel(); }
  // The body that it would send.
  Trial Try(const Delivery& delivery) const;

 private:
  struct Request {
    std::string body;
    Batch sent;                           // the messages that are in the body
    std::vector<size_t> message_of_line;  // of line protocol; an index into the whole batch
  };

  // The messages that are not in the request get their reason in *results.
  Request RequestOf(const Batch& batch, std::vector<Result>* results) const;
  void Sign(const std::string& id, net::HttpCall* call) const;
  absl::StatusOr<net::HttpReply> Post(const Request& request, const WriteEndpoint& to);
  // Refuses the messages whose lines InfluxDB names, and returns the result of the others. For that
  // it may repeat the request at another endpoint.
  Result JudgeRefusedPoints(const Request& request, net::HttpReply reply,
                            std::vector<Result>* results);
  // If a request without points gets the same error, the points are not its cause.
  Result CompareWithEmptyRequest(Result error);

  const Spec& spec_;
  const Template payload_;
  net::HttpSession session_;
  std::optional<std::string> empty_answer_;
};

}  // namespace skein::connectors

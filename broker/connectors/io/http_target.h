// A webhook: a batch is one POST.
//
// Purpose: body, headers and signature as docs/webhooks.md describes them (Standard Webhooks), and
// what a status means. Thread: see Target.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/connectors/control.h"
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
  // *sent: the messages that are in it; the others have their reason in *results.
  std::string BodyOf(const Batch& batch, Batch* sent, std::vector<Result>* results) const;
  void Sign(const std::string& id, net::HttpCall* call) const;
  Result Post(const Batch& sent, std::string body);
  // If a request without points gets the same error, the points are not its cause.
  Result CompareWithEmptyRequest(Result error);

  const Spec& spec_;
  const Template payload_;
  net::HttpSession session_;
  std::optional<std::string> empty_answer_;
};

}  // namespace skein::connectors

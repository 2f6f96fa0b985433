#include "broker/connectors/decoded_payloads.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/status.h"
#include "broker/connectors/statement.h"
#include "broker/connectors/template.h"

namespace skein::connectors {

bool EmbedsPayload(const Spec& spec) {
  return spec.type == Type::kHttp && spec.format == Format::kJson && spec.payload == "${payload}";
}

bool ReadsJson(const Spec& spec) {
  if (spec.type == Type::kPostgres) {
    const std::string rest = absl::StrReplaceAll(spec.sql, {{"payload_bytes", ""}});
    return rest == spec.sql || Mentions(rest, "payload") || rest.find('*') != std::string::npos;
  }
  const auto reads_fields = [](const std::string& text) {
    const absl::StatusOr<Template> parsed = Template::Parse(text);
    return parsed.ok() && parsed->reads_fields();
  };
  return EmbedsPayload(spec) || reads_fields(spec.topic) || reads_fields(spec.key) ||
         reads_fields(spec.payload) ||
         (spec.type == Type::kKafka && std::ranges::any_of(spec.headers, reads_fields));
}

std::shared_ptr<const rules::Decoded> DecodeRow(const rules::Formats& formats,
                                                const mqtt::Message& message,
                                                const mqtt::Message& original) {
  const rules::Format* const format = formats.Of(original.ToInit());
  if (format == nullptr || message.payload() != original.payload()) return nullptr;
  return std::make_shared<const rules::Decoded>(
      format->Decode(original.topic(), original.payload()));
}

absl::StatusOr<Payload> PayloadOf(const Delivery& delivery) {
  const std::string_view bytes = delivery.message->payload();
  if (delivery.decoded == nullptr) return Payload::Read(bytes);
  RETURN_IF_ERROR(delivery.decoded->status);
  return Payload{bytes, delivery.decoded->json, /*is_json=*/true, /*decoded=*/true};
}

std::string DescribeUnknownFields(const rules::UnknownFields& unknown) {
  return absl::StrCat("the schema lacks ", unknown.example,
                      unknown.count > 1 ? absl::StrCat(", and ", unknown.count - 1, " more") : "");
}

}  // namespace skein::connectors

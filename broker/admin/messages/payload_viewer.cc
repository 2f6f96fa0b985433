#include "broker/admin/messages/payload_viewer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/connectors/decoded_payloads.h"
#include "broker/server/definitions/keeper.h"

namespace skein::admin {
namespace {

ops::DecodedPayload ShownDecoded(const rules::Format& format, const rules::Decoded& decoded) {
  ops::DecodedPayload shown{format.spec().name, ops::OrNull(decoded.json),
                            ops::OrNull(std::string(decoded.status.message()))};
  if (decoded.unknown.count > 0) shown.warning = connectors::DescribeUnknownFields(decoded.unknown);
  return shown;
}

}  // namespace

rules::Formats FormatsOfNode(const ApiOptions& api) {
  return api.definitions == nullptr ? rules::Formats() : api.definitions->formats();
}

ops::DecodedPayload DecodedPayloadOf(const rules::Format& format,
                                     const mqtt::Message::Init& message) {
  return ShownDecoded(format, format.Decode(message.topic, message.payload));
}

std::optional<ops::DecodedPayload> PayloadViewer::View(const mqtt::Message::Init& message,
                                                       size_t size) {
  const rules::Format* const format = formats_.Of(message);
  if (format == nullptr) return std::nullopt;
  ops::DecodedPayload without{format->spec().name};
  if (size > message.payload.size()) {
    without.error = absl::StrCat("only the first ", message.payload.size(),
                                 " bytes were kept; `skeinmqctl subscribe` reads up to 1 MiB");
    return without;
  }
  without.error = "there is too much JSON for one answer; ask for fewer messages";
  if (room_ == 0) return without;
  const rules::Decoded decoded = format->Decode(message.topic, message.payload);
  const bool fits = decoded.json.size() <= room_;
  room_ -= std::min(room_, decoded.cost);
  return fits ? ShownDecoded(*format, decoded) : without;
}

}  // namespace skein::admin

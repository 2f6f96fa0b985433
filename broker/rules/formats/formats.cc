#include "broker/rules/formats/formats.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "broker/base/json_reader.h"
#include "broker/routing/filter_list.h"
#include "broker/rules/formats/decoders.h"
#include "broker/rules/formats/protobuf.h"
#include "broker/rules/payload.h"

namespace skein::rules {
namespace {

// A text that begins with a bracket is valid in no binary format. But Protobuf can begin with a
// blank and a bracket, so what follows a NUL is not ignored then.
std::optional<std::string> JsonInsteadOfBinary(std::string_view payload) {
  const std::string_view text = absl::ascii_isspace(payload.empty() ? '\0' : payload.front())
                                    ? payload
                                    : connectors::PayloadText(payload);
  if (!connectors::BeginsLikeJson(text)) return std::nullopt;
  return IsJson(text) ? std::string(text) : connectors::RepairedJson(text);
}

}  // namespace

Format::Format(FormatSpec spec)
    : spec_(std::move(spec)),
      schema_(spec_.type == FormatType::kProtobuf
                  ? CompileSchema(spec_.proto, spec_.imports, spec_.message)
                  : Schema()) {}

void Format::Write(std::string_view topic, std::string_view payload, Decoding* out) const {
  switch (spec_.type) {
    case FormatType::kProtobuf:
      return DecodeProtobuf(**schema_, payload, out);
    case FormatType::kCbor:
      return DecodeCbor(payload, out);
    case FormatType::kMsgpack:
      return DecodeMsgpack(payload, out);
    case FormatType::kSparkplug:
      return DecodeSparkplug(topic, payload, out);
  }
}

Decoded Format::Decode(std::string_view topic, std::string_view payload, size_t max_bytes) const {
  Decoding out(payload, kJsonBytesPerByte * max_bytes);
  if (!status().ok()) {
    out.GiveUp(std::string(status().message()));
  } else if (payload.size() > max_bytes) {
    out.GiveUp(absl::StrCat("it has ", payload.size(), " bytes; allowed: ", max_bytes));
  } else if (const std::optional<std::string> json = JsonInsteadOfBinary(payload)) {
    spec_.type == FormatType::kSparkplug ? out.Fail({}, "it is JSON") : out.Literal(*json);
  } else {
    Write(topic, payload, &out);
  }
  Decoded decoded = std::move(out).Finish();
  if (decoded.status.ok()) return decoded;
  decoded.status =
      absl::Status(decoded.status.code(),
                   absl::StrCat("the format '", spec_.name,
                                "' cannot decode the payload: ", decoded.status.message()));
  return decoded;
}

struct Formats::List {
  std::vector<std::shared_ptr<const Format>> formats;
  routing::FilterList by_topic;  // positions in `formats`
};

Formats::Formats(std::vector<FormatSpec> specs, const Formats& before) {
  if (specs.empty()) return;
  auto list = std::make_shared<List>();
  for (FormatSpec& spec : specs) {
    for (const std::string& filter : spec.topics)
      list->by_topic.Add(filter, static_cast<uint32_t>(list->formats.size()));
    const auto known = std::ranges::find_if(
        before.all(), [&spec](const auto& format) { return format->spec() == spec; });
    list->formats.push_back(
        known != before.all().end() ? *known : std::make_shared<const Format>(std::move(spec)));
  }
  list_ = std::move(list);
}

std::span<const std::shared_ptr<const Format>> Formats::all() const {
  if (list_ == nullptr) return {};
  return list_->formats;
}

const Format* Formats::Named(std::string_view name) const {
  for (const std::shared_ptr<const Format>& format : all()) {
    if (format->spec().name == name) return format.get();
  }
  return nullptr;
}

const Format* Formats::OfTopic(std::string_view topic) const {
  if (list_ == nullptr) return nullptr;
  const std::optional<uint32_t> first = list_->by_topic.Match(topic).Pop();
  if (!first) return nullptr;
  const Format& format = *list_->formats[*first];
  const bool state = format.spec().type == FormatType::kSparkplug && IsSparkplugState(topic);
  return state ? nullptr : &format;
}

}  // namespace skein::rules

// The input is a payload of the format FUZZED_FORMAT. For Protobuf, an input that begins with
// "syntax" is a schema, a NUL byte and a payload.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/base/check.h"
#include "tests/unit/rules/format_samples.h"

namespace skein::rules {
namespace {

// The long name makes the schema so large that it loses its comments.
bool CompilesWithoutComments(std::string proto) {
  static auto* const padding = new ProtoFiles{{std::string(kMaxSchemaBytes, 'a'), ""}};
  return ShrinkSchema(&proto, padding) && CompileSchema(proto, {}, "").ok();
}

void FuzzFormat(FormatType type, std::string_view input) {
  static const Format* const usual = new Format(FormatOfType(type));
  if (type != FormatType::kProtobuf || !input.starts_with("syntax")) {
    SKEIN_CHECK(IsSoundResult(*usual, input));
    return;
  }
  const size_t end = input.find('\0');
  const Format own({"f", {"#"}, type, std::string(input.substr(0, end))});
  SKEIN_CHECK(!own.status().ok() || IsSoundResult(own, input.substr(end + 1)));
  SKEIN_CHECK(CompilesWithoutComments(own.spec().proto) || !own.status().ok());
}

}  // namespace
}  // namespace skein::rules

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::rules::FuzzFormat(skein::rules::FormatType::FUZZED_FORMAT,
                           {reinterpret_cast<const char*>(data), size});
  return 0;
}

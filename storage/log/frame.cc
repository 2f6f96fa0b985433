#include "storage/log/frame.h"

#include "absl/strings/str_cat.h"
#include "broker/base/hash.h"
#include "skein/storage/v1/record.pb.h"

namespace skein::storage {
namespace {

void StoreU64(uint64_t value, char* at) {
  for (int i = 0; i < 8; ++i)
    at[i] = static_cast<char>(value >> (8 * i) & 0xFF);
}

uint64_t LoadU64(const char* at) {
  uint64_t value = 0;
  for (int i = 0; i < 8; ++i)
    value |= uint64_t{static_cast<uint8_t>(at[i])} << (8 * i);
  return value;
}

}  // namespace

uint64_t ChainHash(std::string_view serialized_frame, uint64_t previous) {
  return StableHash(serialized_frame, previous);
}

uint64_t EncodeFrame(const v1::Frame& frame, uint64_t previous, uint64_t complete,
                     std::string* value) {
  const uint8_t format = frame.payloads_size() > 0  ? kPayloadFrameFormat
                         : complete == kAllComplete ? kFrameFormat
                                                    : kCopiedFrameFormat;
  const bool alone = format == kFrameFormat;
  const size_t header = alone ? kFrameHeaderSize : kCopiedFrameHeaderSize;
  value->assign(header, '\0');
  frame.AppendToString(value);
  const std::string_view serialized = std::string_view(*value).substr(header);
  const uint64_t chain = ChainHash(serialized, previous);
  (*value)[0] = static_cast<char>(format);
  StoreU64(chain, value->data() + 1);
  if (!alone) StoreU64(complete, value->data() + kFrameHeaderSize);
  return chain;
}

absl::Status OpenFrame(std::string_view value, uint64_t previous, FrameView* view) {
  if (value.size() < kFrameHeaderSize) return absl::DataLossError("the frame is too short");
  const auto format = static_cast<uint8_t>(value[0]);
  if (format < kFrameFormat || format > kPayloadFrameFormat) {
    return absl::UnimplementedError(
        absl::StrCat("the frame has format ", format, ", known is ", kPayloadFrameFormat));
  }
  if (format != kFrameFormat && value.size() < kCopiedFrameHeaderSize)
    return absl::DataLossError("the frame is too short");
  *view = ReopenFrame(value);
  if (ChainHash(view->serialized, previous) == view->chain) return absl::OkStatus();
  return absl::DataLossError("the chain hash does not fit");
}

FrameView ReopenFrame(std::string_view value) {
  FrameView view;
  view.chain = LoadU64(value.data() + 1);
  const auto format = static_cast<uint8_t>(value[0]);
  const bool copied = format != kFrameFormat;
  view.names_payloads = format == kPayloadFrameFormat;
  if (copied) view.complete = LoadU64(value.data() + kFrameHeaderSize);
  view.serialized = value.substr(copied ? kCopiedFrameHeaderSize : kFrameHeaderSize);
  return view;
}

absl::Status DecodeFrame(std::string_view value, uint64_t previous, v1::Frame* frame,
                         uint64_t* chain) {
  FrameView view;
  if (absl::Status status = OpenFrame(value, previous, &view); !status.ok()) return status;
  if (!frame->ParseFromArray(view.serialized.data(), static_cast<int>(view.serialized.size()))) {
    return absl::DataLossError("the frame's records cannot be read");
  }
  *chain = view.chain;
  return absl::OkStatus();
}

}  // namespace skein::storage

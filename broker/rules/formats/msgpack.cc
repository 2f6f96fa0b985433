// MessagePack as JSON; see decoders.h.
#include <bit>

#include "absl/time/time.h"
#include "broker/rules/formats/decoders.h"

namespace skein::rules {
namespace {

class MsgpackReader {
 public:
  MsgpackReader(std::string_view payload, Decoding* out) : rest_(payload), out_(*out) {}

  void WriteAll() {
    WriteItem();
    if (!rest_.empty()) out_.Fail(rest_, "more data follows the value");
  }

 private:
  // The first byte of each family. Within a family, the size doubles from one byte to the next.
  enum Family : uint8_t {
    kFixMap = 0x80,
    kFixList = 0x90,
    kFixText = 0xA0,
    kNil = 0xC0,
    kUnused,
    kFalse,
    kTrue,
    kBytes,
    kExtension = 0xC7,
    kFloat = 0xCA,
    kDouble,
    kUnsigned,
    kSigned = 0xD0,
    kFixExtension = 0xD4,
    kText = 0xD9,
    kList = 0xDC,
    kMap = 0xDE,
    kNegative = 0xE0,
  };

  uint64_t TakeNumber(size_t size) { return out_.TakeBigEndian(&rest_, size); }

  void WriteText(uint64_t size) {
    const std::string_view text = out_.Take(&rest_, size);
    out_.Text(text);
  }

  void WriteList(uint64_t size) {
    out_.Open('[');
    for (; size > 0 && out_.ok(); --size)
      WriteItem();
    out_.Close(']');
  }

  void WriteMap(uint64_t size) {
    out_.Open('{');
    for (; size > 0 && out_.ok(); --size) {
      const std::string_view key = rest_;
      WriteItem();
      out_.MakeKey(key);
      WriteItem();
    }
    out_.Close('}');
  }

  void WriteTimestamp(std::string_view data) {
    constexpr unsigned kSecondsBits = 34;
    constexpr int64_t kFirstSecond = -62'135'596'800;  // of the years 1 to 9999
    constexpr int64_t kLastSecond = 253'402'300'799;
    const std::string_view at = data;
    if (at.size() != 4 && at.size() != 8 && at.size() != 12)
      return out_.Fail(at, "a timestamp must have 4, 8 or 12 bytes");
    uint64_t nanos = at.size() == 12 ? out_.TakeBigEndian(&data, 4) : 0;
    uint64_t bits = out_.TakeBigEndian(&data, data.size());
    if (at.size() == 8) {
      nanos = bits >> kSecondsBits;
      bits -= nanos << kSecondsBits;
    }
    const auto seconds = static_cast<int64_t>(bits);
    if (nanos > 999'999'999 || seconds < kFirstSecond || seconds > kLastSecond)
      return out_.Fail(at, "a timestamp is out of range");
    const absl::Time time = absl::FromUnixSeconds(seconds) + absl::Nanoseconds(nanos);
    out_.Text(absl::FormatTime("%E4Y-%m-%dT%H:%M:%E*SZ", time, absl::UTCTimeZone()));
  }

  void WriteExtension(uint64_t size) {
    constexpr uint64_t kTimestamp = 0xFF;
    const uint64_t type = TakeNumber(1);
    const std::string_view data = out_.Take(&rest_, size);
    if (type == kTimestamp) return WriteTimestamp(data);
    out_.Open('{');
    out_.Key("type");
    out_.Signed(type, 1);
    out_.Key("data");
    out_.Bytes(data);
    out_.Close('}');
  }

  void WriteItem() {
    const std::string_view at = rest_;
    const uint64_t first = TakeNumber(1);
    const auto size_in = [first](Family family) { return size_t{1} << (first - family); };
    if (first < kFixMap || first >= kNegative) return out_.Signed(first, 1);
    if (first < kFixList) return WriteMap(first - kFixMap);
    if (first < kFixText) return WriteList(first - kFixList);
    if (first < kNil) return WriteText(first - kFixText);
    if (first == kNil) return out_.Null();
    if (first == kUnused) return out_.Fail(at, "this byte begins no value");
    if (first < kBytes) return out_.Bool(first == kTrue);
    if (first < kExtension) return out_.Bytes(out_.Take(&rest_, TakeNumber(size_in(kBytes))));
    if (first < kFloat) return WriteExtension(TakeNumber(size_in(kExtension)));
    if (first == kFloat)
      return out_.Float(std::bit_cast<float>(static_cast<uint32_t>(TakeNumber(4))));
    if (first == kDouble) return out_.Double(std::bit_cast<double>(TakeNumber(8)));
    if (first < kSigned) return out_.Unsigned(TakeNumber(size_in(kUnsigned)));
    if (first < kFixExtension) return out_.Signed(TakeNumber(size_in(kSigned)), size_in(kSigned));
    if (first < kText) return WriteExtension(size_in(kFixExtension));
    if (first < kList) return WriteText(TakeNumber(size_in(kText)));
    if (first < kMap) return WriteList(TakeNumber(2 * size_in(kList)));
    WriteMap(TakeNumber(2 * size_in(kMap)));
  }

  std::string_view rest_;
  Decoding& out_;
};

}  // namespace

void DecodeMsgpack(std::string_view payload, Decoding* out) {
  MsgpackReader(payload, out).WriteAll();
}

}  // namespace skein::rules

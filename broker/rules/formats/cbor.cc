// CBOR as JSON; see decoders.h.
#include <bit>
#include <cmath>
#include <limits>
#include <string>

#include "absl/numeric/int128.h"
#include "absl/strings/str_format.h"
#include "broker/rules/formats/decoders.h"

namespace skein::rules {
namespace {

double DoubleOfHalf(uint64_t bits) {
  const int exponent = static_cast<int>((bits >> 10U) & 0x1FU);
  const auto fraction = static_cast<double>(bits & 0x3FFU);
  if (exponent == 0x1F) return std::numeric_limits<double>::quiet_NaN();
  const double value =
      exponent == 0 ? std::ldexp(fraction, -24) : std::ldexp(fraction + 1'024, exponent - 25);
  return (bits & 0x8000U) != 0 ? -value : value;
}

class CborReader {
 public:
  CborReader(std::string_view payload, Decoding* out) : rest_(payload), out_(*out) {}

  void WriteAll() {
    WriteItem();
    if (!rest_.empty()) out_.Fail(rest_, "more data follows the value");
  }

 private:
  enum class Major : uint8_t { kUnsigned, kNegative, kBytes, kText, kList, kMap, kTag, kSimple };
  // The values of a head's lowest five bits.
  enum Info : uint8_t {
    kFalse = 20,
    kTrue,
    kNull,
    kUndefined,
    kOneByte,
    kTwoBytes,
    kFourBytes,
    kEightBytes,
    kIndefinite = 31,
  };
  enum Tag : uint8_t {
    kBignum = 2,
    kNegativeBignum,
    kDecimalFraction,
    kStringReference = 25,
    kSharedReference = 29,
  };

  struct Head {
    std::string_view at;
    Major major;
    uint8_t info;
    uint64_t argument;

    bool IsTag(Tag tag) const { return major == Major::kTag && argument == tag; }
    bool IsBignum() const { return IsTag(kBignum) || IsTag(kNegativeBignum); }
  };

  Head TakeHead() {
    const std::string_view at = rest_;
    const auto first = static_cast<uint8_t>(out_.TakeBigEndian(&rest_, 1));
    const auto info = static_cast<uint8_t>(first & 0x1FU);
    Head head{at, static_cast<Major>(first >> 5U), info, info};
    const bool has_length = head.major >= Major::kBytes && head.major <= Major::kMap;
    if (info > kEightBytes && (info != kIndefinite || !has_length)) {
      out_.Fail(at, "this byte begins no value");
    } else if (info >= kOneByte && info <= kEightBytes) {
      head.argument = out_.TakeBigEndian(&rest_, size_t{1} << (info - kOneByte));
    }
    return head;
  }

  // done: the items of this container that have been read.
  bool HasMore(const Head& head, uint64_t done) {
    if (!out_.ok()) return false;
    if (head.info != kIndefinite) return done < head.argument;
    if (!rest_.starts_with('\xFF')) return true;
    rest_.remove_prefix(1);
    return false;
  }

  std::string TakeString(const Head& head) {
    if (head.info != kIndefinite) return std::string(out_.Take(&rest_, head.argument));
    std::string whole;
    while (HasMore(head, 0)) {
      const Head chunk = TakeHead();
      if (chunk.major != head.major || chunk.info == kIndefinite)
        out_.Fail(chunk.at, "a string has a part of another type");
      whole += out_.Take(&rest_, chunk.argument);
    }
    return whole;
  }

  // Of an integer or a bignum.
  std::string TakeDigits(const Head& head) {
    constexpr size_t kLongestBignum = 15;
    absl::int128 value = head.argument;
    if (head.IsBignum()) {
      const Head content = TakeHead();
      const std::string bytes = content.major == Major::kBytes ? TakeString(content) : "";
      if (content.major != Major::kBytes || bytes.size() > kLongestBignum)
        out_.Fail(head.at, "a big integer must be a string of up to 15 bytes");
      value = 0;
      for (const char byte : bytes.substr(0, kLongestBignum))
        value = value * 256 + static_cast<uint8_t>(byte);
    } else if (head.major > Major::kNegative) {
      out_.Fail(head.at, "an integer is expected");
    }
    const bool negative = head.major == Major::kNegative || head.IsTag(kNegativeBignum);
    return absl::StrFormat("%d", negative ? -1 - value : value);
  }

  void WriteDecimalFraction() {
    constexpr uint64_t kLargestExponent = 255;  // so that the number is a finite double
    const Head pair = TakeHead();
    const Head exponent = TakeHead();
    if (pair.major != Major::kList || pair.argument != 2 || exponent.major > Major::kNegative ||
        exponent.argument > kLargestExponent)
      return out_.Fail(pair.at, "a decimal fraction needs a small exponent and a mantissa");
    const std::string power = TakeDigits(exponent);
    out_.Literal(TakeDigits(TakeHead()) + "e" + power);
  }

  void WriteContainer(const Head& head) {
    const bool map = head.major == Major::kMap;
    out_.Open(map ? '{' : '[');
    for (uint64_t done = 0; HasMore(head, done); ++done) {
      const std::string_view key = rest_;
      WriteItem();
      if (!map) continue;
      out_.MakeKey(key);
      WriteItem();
    }
    out_.Close(map ? '}' : ']');
  }

  void WriteSimple(const Head& head) {
    switch (head.info) {
      case kFalse:
      case kTrue:
        return out_.Bool(head.info == kTrue);
      case kNull:
      case kUndefined:
        return out_.Null();
      case kTwoBytes:
        return out_.Double(DoubleOfHalf(head.argument));
      case kFourBytes:
        return out_.Float(std::bit_cast<float>(static_cast<uint32_t>(head.argument)));
      case kEightBytes:
        return out_.Double(std::bit_cast<double>(head.argument));
      default:
        return out_.Fail(head.at, "this simple value is unassigned");
    }
  }

  // Other tags, such as those of times, only describe their content.
  void WriteItem() {
    Head head = TakeHead();
    for (; head.major == Major::kTag && out_.ok(); head = TakeHead()) {
      if (head.IsBignum()) return out_.Literal(TakeDigits(head));
      if (head.IsTag(kDecimalFraction)) return WriteDecimalFraction();
      if (head.IsTag(kStringReference) || head.IsTag(kSharedReference))
        return out_.Fail(head.at, "references to earlier values are not supported");
    }
    if (!out_.ok()) return;
    if (head.major == Major::kUnsigned) return out_.Unsigned(head.argument);
    if (head.major == Major::kNegative) return out_.Literal(TakeDigits(head));
    if (head.major == Major::kBytes) return out_.Bytes(TakeString(head));
    if (head.major == Major::kText) return out_.Text(TakeString(head));
    head.major == Major::kSimple ? WriteSimple(head) : WriteContainer(head);
  }

  std::string_view rest_;
  Decoding& out_;
};

}  // namespace

void DecodeCbor(std::string_view payload, Decoding* out) {
  CborReader(payload, out).WriteAll();
}

}  // namespace skein::rules

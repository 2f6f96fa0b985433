#include "broker/base/typed_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein {
namespace {

using ::testing::HasSubstr;

std::string Decoded(const std::string& bytes) {
  const absl::StatusOr<std::string> text = DecodeText("f", bytes);
  return text.ok() ? *text : std::string(text.status().message());
}

std::string AsUtf16(std::u16string_view text, bool little_endian) {
  std::string bytes;
  for (const char16_t unit : text) {
    bytes += static_cast<char>(little_endian ? unit : unit >> 8);
    bytes += static_cast<char>(little_endian ? unit >> 8 : unit);
  }
  return bytes;
}

TEST(TypedTextTest, MarksAndLineEnds) {
  for (const char* bytes : {"x\n\ny\n", "x\r\n\r\ny\r\n", "x\r\ry\r", "x\r\r\n\r\r\ny\r\r\n",
                            "\xEF\xBB\xBFx\n\n\xEF\xBB\xBFy\n", "x\r\n\r\ny\r\n\x1A"})
    EXPECT_EQ(Decoded(bytes), "x\n\ny\n");
  EXPECT_EQ(Decoded("no end"), "no end");
  EXPECT_EQ(Decoded("# K\xFC"), "# K\xFC") << "a comment may be in another encoding";
}

TEST(TypedTextTest, Utf16AndUtf32) {
  for (const bool little_endian : {true, false}) {
    EXPECT_EQ(Decoded(AsUtf16(u"\uFEFFk\u00FC\u20AC\U0001F600\r\n", little_endian)),
              "k\u00FC\u20AC\U0001F600\n");
    EXPECT_EQ(Decoded(AsUtf16(u"no mark", little_endian)), "no mark");
  }
  EXPECT_EQ(Decoded(std::string("\xFF\xFE\0\0x\0\0\0", 8)), "x");
  EXPECT_THAT(Decoded(AsUtf16(u"\uFEFFx\n", true) + "odd"), HasSubstr("f:1: begins as UTF-16"));
  // What `>>` of Windows PowerShell appends to a UTF-8 file.
  EXPECT_THAT(Decoded("one\n" + AsUtf16(u"two\n", true)), HasSubstr("f:2: has a null character"));
}

TEST(TypedTextTest, Secrets) {
  for (const char* bytes : {"s3 x", "s3 x\n", "s3 x\r\n\r\n", "\ns3 x\n \n", "\xEF\xBB\xBFs3 x"})
    EXPECT_EQ(DecodeSecret(bytes), "s3 x");
  EXPECT_EQ(DecodeSecret(AsUtf16(u"\uFEFFs3 x\r\n", true)), "s3 x");
  EXPECT_EQ(DecodeSecret(" s3 \n"), " s3 ");
  EXPECT_EQ(DecodeSecret("two\r\nlines\r\n"), "two\r\nlines");
  EXPECT_EQ(DecodeSecret("\xFF\xFE\x01\x02\x03\x04\n\n"), "\xFF\xFE\x01\x02\x03\x04\n") << "binary";
  EXPECT_EQ(DecodeSecret("\r\n"), "");
}

TEST(TypedTextTest, RemarksAreBounded) {
  Remarks remarks;
  for (size_t i = 0; i < 3 * Remarks::kMost; ++i)
    remarks.Warn("f:" + std::to_string(i), "odd");
  ASSERT_EQ(remarks.warnings.size(), Remarks::kMost + 1);
  EXPECT_THAT(remarks.warnings.back(), HasSubstr("left out"));
}

}  // namespace
}  // namespace skein

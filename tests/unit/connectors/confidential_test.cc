#include "broker/connectors/confidential.h"

#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

TEST(ConfidentialTest, AQuotedRequestLosesItsSecretsAndKeepsTheCause) {
  Spec spec;
  spec.url = {"https://ann:pa55@example.org/hooks/T0123456789?pin=${secret:pin}"};
  spec.headers = {"Authorization: Bearer abcdefghijklmnop"};
  ASSERT_TRUE(ResolveSecrets([](const std::string&) { return std::string("471"); }, &spec).ok());
  const auto shown = [&](const char* answer) { return WithoutSecrets(answer, 30, spec); };
  EXPECT_EQ(shown("field 't' is no number"), "field 't' is no number");
  EXPECT_EQ(shown("bad /hooks/T0123456789?pin=471"), "bad ***");
  EXPECT_EQ(shown(R"(\/hooks\/T0123456789)"), R"(\/hooks\***)");
  EXPECT_EQ(shown("pin 471, login YW5uOnBhNTU="), "pin ***, login ***");
  EXPECT_EQ(shown("token 'abcdefghi...'"), "token '***...'");
  EXPECT_EQ(shown("the answer is cut within:abcdefghijklmnop"), "the answer is cut within:***");
}

}  // namespace
}  // namespace skein::connectors

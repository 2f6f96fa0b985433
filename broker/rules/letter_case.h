// Upper and lower case of UTF-8 text, by libunistring.
//
// Purpose: the results do not depend on the machine's locales. Bytes that are not UTF-8 become
// U+FFFD. Thread: pure. Limits: linear.
#pragma once

#include <string>
#include <string_view>

namespace skein::rules {

std::string InUpperCase(std::string_view text);
std::string InLowerCase(std::string_view text);
// For comparisons. It keeps the number of characters, whatever their neighbours are.
std::string WithoutCase(std::string_view text);

}  // namespace skein::rules

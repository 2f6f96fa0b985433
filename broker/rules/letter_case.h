// Upper and lower case of the Latin, Greek, Cyrillic and Armenian letters in UTF-8.
//
// Purpose: the results do not depend on the machine's locales. Other bytes stay as they are.
// Thread: pure. Limits: linear.
#pragma once

#include <string>
#include <string_view>

namespace skein::rules {

std::string InUpperCase(std::string_view text);
std::string InLowerCase(std::string_view text);
// For comparisons. It keeps the number of characters, whatever their neighbours are.
std::string WithoutCase(std::string_view text);

}  // namespace skein::rules

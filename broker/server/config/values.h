// What messages about configuration values say of numbers and of misspelt words. Thread: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/base/number_text.h"
#include "broker/base/typed_text.h"

namespace skein::config {

struct Range {
  uint64_t min = 0;
  uint64_t max = 0;
};

// For messages and tables: "integer 1..65535", "size 1KiB..1GiB", "duration 10ms..1h".
std::string DescribeNumber(Unit unit, Range range);

// What follows that in a refusal: ", in seconds or with s, m, h, d or w".
std::string_view DescribeUnits(Unit unit);

// Number of single-character edits between two words; bounded by their lengths.
size_t EditDistance(std::string_view a, std::string_view b);

}  // namespace skein::config

#include "broker/rules/letter_case.h"

#include <unicase.h>
#include <unistr.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "broker/base/check.h"
#include "broker/base/octets.h"

namespace skein::rules {
namespace {

std::string WithCaseMapped(std::string_view text, decltype(&u8_toupper) map) {
  size_t size = 0;
  const std::unique_ptr<uint8_t, decltype(&std::free)> mapped(
      map(Octets(text), text.size(), nullptr, nullptr, nullptr, &size), &std::free);
  SKEIN_CHECK(mapped != nullptr) << "out of memory";
  return {mapped.get(), mapped.get() + size};
}

}  // namespace

std::string InUpperCase(std::string_view text) {
  return WithCaseMapped(text, &u8_toupper);
}

std::string InLowerCase(std::string_view text) {
  return WithCaseMapped(text, &u8_tolower);
}

std::string WithoutCase(std::string_view text) {
  std::string capitals;
  while (!text.empty()) {
    ucs4_t letter = 0;
    text.remove_prefix(u8_mbtouc(&letter, Octets(text), text.size()));
    std::array<uint8_t, 4> units{};
    capitals.append(units.data(), units.data() + u8_uctomb(units.data(), uc_toupper(letter), 4));
  }
  return capitals;
}

}  // namespace skein::rules

#include "broker/rules/letter_case.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"

namespace skein::rules {
namespace {

// Capitals from Unicode's UnicodeData.txt. With a distance of 1, every second code is a capital.
struct Capitals {
  int first;
  int last;
  int distance;  // to the small letter

  bool Has(int code) const {
    return code >= first && code <= last && (distance != 1 || (code - first) % 2 == 0);
  }
};

constexpr Capitals kCapitals[] = {
    {0x41, 0x5A, 32},     {0xC0, 0xD6, 32},       {0xD8, 0xDE, 32},      {0x100, 0x12E, 1},
    {0x132, 0x136, 1},    {0x139, 0x147, 1},      {0x14A, 0x176, 1},     {0x178, 0x178, -121},
    {0x179, 0x17D, 1},    {0x181, 0x181, 210},    {0x182, 0x184, 1},     {0x186, 0x186, 206},
    {0x187, 0x187, 1},    {0x189, 0x18A, 205},    {0x18B, 0x18B, 1},     {0x18E, 0x18E, 79},
    {0x18F, 0x18F, 202},  {0x190, 0x190, 203},    {0x191, 0x191, 1},     {0x193, 0x193, 205},
    {0x194, 0x194, 207},  {0x196, 0x196, 211},    {0x197, 0x197, 209},   {0x198, 0x198, 1},
    {0x19C, 0x19C, 211},  {0x19D, 0x19D, 213},    {0x19F, 0x19F, 214},   {0x1A0, 0x1A4, 1},
    {0x1A6, 0x1A6, 218},  {0x1A7, 0x1A7, 1},      {0x1A9, 0x1A9, 218},   {0x1AC, 0x1AC, 1},
    {0x1AE, 0x1AE, 218},  {0x1AF, 0x1AF, 1},      {0x1B1, 0x1B2, 217},   {0x1B3, 0x1B5, 1},
    {0x1B7, 0x1B7, 219},  {0x1B8, 0x1B8, 1},      {0x1BC, 0x1BC, 1},     {0x1C4, 0x1C4, 2},
    {0x1C7, 0x1C7, 2},    {0x1CA, 0x1CA, 2},      {0x1CD, 0x1DB, 1},     {0x1DE, 0x1EE, 1},
    {0x1F1, 0x1F1, 2},    {0x1F4, 0x1F4, 1},      {0x1F6, 0x1F6, -97},   {0x1F7, 0x1F7, -56},
    {0x1F8, 0x21E, 1},    {0x220, 0x220, -130},   {0x222, 0x232, 1},     {0x23B, 0x23B, 1},
    {0x23D, 0x23D, -163}, {0x241, 0x241, 1},      {0x243, 0x243, -195},  {0x244, 0x244, 69},
    {0x245, 0x245, 71},   {0x246, 0x24E, 1},      {0x370, 0x372, 1},     {0x376, 0x376, 1},
    {0x37F, 0x37F, 116},  {0x386, 0x386, 38},     {0x388, 0x38A, 37},    {0x38C, 0x38C, 64},
    {0x38E, 0x38F, 63},   {0x391, 0x3A1, 32},     {0x3A3, 0x3AB, 32},    {0x3CF, 0x3CF, 8},
    {0x3D8, 0x3EE, 1},    {0x3F7, 0x3F7, 1},      {0x3F9, 0x3F9, -7},    {0x3FA, 0x3FA, 1},
    {0x3FD, 0x3FF, -130}, {0x400, 0x40F, 80},     {0x410, 0x42F, 32},    {0x460, 0x480, 1},
    {0x48A, 0x4BE, 1},    {0x4C0, 0x4C0, 15},     {0x4C1, 0x4CD, 1},     {0x4D0, 0x52E, 1},
    {0x531, 0x556, 48},   {0x1E00, 0x1E94, 1},    {0x1EA0, 0x1EFE, 1},   {0x1F08, 0x1F0F, -8},
    {0x1F18, 0x1F1D, -8}, {0x1F28, 0x1F2F, -8},   {0x1F38, 0x1F3F, -8},  {0x1F48, 0x1F4D, -8},
    {0x1F59, 0x1F59, -8}, {0x1F5B, 0x1F5B, -8},   {0x1F5D, 0x1F5D, -8},  {0x1F5F, 0x1F5F, -8},
    {0x1F68, 0x1F6F, -8}, {0x1FB8, 0x1FB9, -8},   {0x1FBA, 0x1FBB, -74}, {0x1FC8, 0x1FCB, -86},
    {0x1FD8, 0x1FD9, -8}, {0x1FDA, 0x1FDB, -100}, {0x1FE8, 0x1FE9, -8},  {0x1FEA, 0x1FEB, -112},
    {0x1FEC, 0x1FEC, -7}, {0x1FF8, 0x1FF9, -128}, {0x1FFA, 0x1FFB, -126}};

int CapitalOf(int code) {
  const auto* const found = std::ranges::find_if(
      kCapitals, [code](const Capitals& each) { return each.Has(code - each.distance); });
  if (found != std::end(kCapitals)) return code - found->distance;
  return code == u'ς' ? u'Σ' : (code == u'ı' ? 'I' : code);
}

int SmallLetterOf(int code) {
  const auto* const found =
      std::ranges::find_if(kCapitals, [code](const Capitals& each) { return each.Has(code); });
  if (found != std::end(kCapitals)) return code + found->distance;
  return code == u'İ' ? 'i' : code;
}

constexpr int kBehindLetters = 0x2000;

// Removes the first character if it may be a letter. Otherwise removes one byte, and returns -1.
int TakeLetterCode(std::string_view* text) {
  const auto lead = static_cast<uint8_t>(text->front());
  const size_t size = lead < 0x80 ? 1 : (lead < 0xE0 ? 2 : 3);
  int code = size == 1 ? lead : lead & 0x1F;
  bool valid = size == 1 || (lead >= 0xC2 && size <= text->size());
  for (size_t i = 1; valid && i < size; ++i) {
    valid = ((*text)[i] & 0xC0) == 0x80;
    code = (code << 6) | ((*text)[i] & 0x3F);
  }
  valid = valid && code < kBehindLetters && (size < 3 || code >= 0x800);
  text->remove_prefix(valid ? size : 1);
  return valid ? code : -1;
}

void AppendLetterCode(int code, std::string* text) {
  const int following = code < 0x80 ? 0 : (code < 0x800 ? 1 : 2);
  constexpr int kLeads[] = {0, 0xC0, 0xE0};
  text->push_back(static_cast<char>(kLeads[following] | (code >> (6 * following))));
  for (int i = following - 1; i >= 0; --i)
    text->push_back(static_cast<char>(0x80 | ((code >> (6 * i)) & 0x3F)));
}

// change(code, previous code, following text) is called beyond ASCII.
std::string WithLettersChanged(std::string_view text, char (*ascii)(unsigned char), auto change) {
  std::string changed;
  for (int previous = -1; !text.empty();) {
    const char byte = text.front();
    const int code = TakeLetterCode(&text);
    code < 0x80 ? changed.push_back(ascii(static_cast<unsigned char>(byte)))
                : AppendLetterCode(change(code, previous, text), &changed);
    previous = code;
  }
  return changed;
}

bool HasLetterCase(int code) {
  return CapitalOf(code) != SmallLetterOf(code);
}

}  // namespace

std::string InUpperCase(std::string_view text) {
  return absl::StrReplaceAll(WithoutCase(text), {{"ß", "SS"}});
}

std::string InLowerCase(std::string_view text) {
  return WithLettersChanged(
      text, absl::ascii_tolower, [](int code, int previous, std::string_view rest) {
        const bool final_sigma = code == u'Σ' && HasLetterCase(previous) &&
                                 (rest.empty() || !HasLetterCase(TakeLetterCode(&rest)));
        return final_sigma ? int{u'ς'} : SmallLetterOf(code);
      });
}

std::string WithoutCase(std::string_view text) {
  const auto change = [](int code, int, std::string_view) { return CapitalOf(code); };
  return WithLettersChanged(text, absl::ascii_toupper, change);
}

}  // namespace skein::rules

#include "broker/access/auth/psk_file.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/user_lines.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/mqtt/utf8.h"

namespace skein::auth {
namespace {

constexpr size_t kMaxPskIdentityBytes = 256;
constexpr size_t kMaxPskBytes = 256;
constexpr size_t kStrongPskBytes = 16;
constexpr char kNoPskLine[] = "not of the form identity:key";

// Returns what is wrong with the line, or null.
const char* AddPresharedKey(std::string_view identity, std::string_view hex, PresharedKeys* keys) {
  if (identity.size() > kMaxPskIdentityBytes) return "the identity has more than 256 bytes";
  if (!mqtt::IsUtf8(identity)) return "the identity is not UTF-8; save the file as UTF-8";
  if (hex.empty() || !std::ranges::all_of(hex, absl::ascii_isxdigit))
    return "the key after the first colon must be hexadecimal digits only, without 0x or blanks";
  if (hex.size() > 2 * kMaxPskBytes) return "the key has more than 256 bytes";
  // mosquitto reads an odd number of digits as if a zero stood before them.
  std::string key = absl::HexStringToBytes(std::string(hex.size() % 2, '0').append(hex));
  if (keys->emplace(identity, std::move(key)).second) return nullptr;
  return "this identity is given twice; a node takes the first line";
}

}  // namespace

absl::StatusOr<PresharedKeysPtr> ReadPskFile(const std::string& file, Remarks* remarks) {
  if (file.empty()) return PresharedKeysPtr();
  ASSIGN_OR_RETURN(const std::string text, ReadText(file, kLargestUserFile));
  PresharedKeys keys;
  const auto add = [&keys](std::string_view identity, std::string_view hex) {
    return AddPresharedKey(identity, hex, &keys);
  };
  RETURN_IF_ERROR(ForEachUser(file, text, kNoPskLine, add, remarks));
  if (keys.empty()) {
    // Only wrong lines: it is another kind of file, and must not replace the keys in force.
    RETURN_IF_ERROR(ForEachUser(file, text, kNoPskLine, add));
    remarks->Warn(file, "has no keys, so no client can connect with one");
  }
  const auto weak = std::ranges::count_if(
      keys, [](const auto& entry) { return entry.second.size() < kStrongPskBytes; });
  if (weak > 0) {
    remarks->Warn(file, absl::StrCat("keys of less than 16 bytes can be guessed from a recorded "
                                     "handshake; this file has ",
                                     weak));
  }
  return std::make_shared<const PresharedKeys>(std::move(keys));
}

}  // namespace skein::auth

#include "broker/base/read_file.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "broker/base/typed_text.h"

namespace skein {

absl::StatusOr<std::string> ReadFile(const std::string& file, size_t max_bytes) {
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::string text;
  std::array<char, 1u << 16> part;
  // No more than that, even of a device without an end.
  while (in.is_open() && text.size() <= max_bytes &&
         (in.read(part.data(), part.size()), in.gcount() > 0))
    text.append(part.data(), static_cast<size_t>(in.gcount()));
  if (!in.is_open() || in.bad()) {
    return absl::InvalidArgumentError(
        absl::StrCat(file, ": cannot be read: ", std::strerror(errno != 0 ? errno : EIO)));
  }
  if (text.size() > max_bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat(file, ": is larger than ", max_bytes >> 20, " MiB"));
  }
  return text;
}

absl::StatusOr<std::string> ReadText(const std::string& file, size_t max_bytes) {
  absl::StatusOr<std::string> bytes = ReadFile(file, max_bytes);
  if (!bytes.ok()) return bytes;
  return DecodeText(file, std::move(*bytes));
}

absl::StatusOr<std::string> ReadLine(const std::string& file, Remarks* remarks) {
  absl::StatusOr<std::string> bytes = ReadFile(file);
  if (!bytes.ok()) return bytes;
  std::string secret = DecodeSecret(*bytes);
  if (remarks == nullptr) return secret;
  if (secret.starts_with(' ') || secret.ends_with(' ') || secret.ends_with('\t'))
    remarks->Warn(file + ":1", "the secret begins or ends with a blank, which is part of it");
  return secret;
}

}  // namespace skein

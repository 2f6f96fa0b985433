#include "broker/access/auth/credential_history.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <filesystem>
#include <utility>

#include "broker/base/hash.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"

namespace skein::auth {
namespace {

static_assert(std::endian::native == std::endian::little, "the file has the keys as in memory");
constexpr size_t kLargestHistory = size_t{1} << 30;

}  // namespace

CredentialHistory::Key CredentialHistory::KeyOf(std::string_view user_or_listener, uint64_t proof) {
  return StableHash(user_or_listener, proof);
}

void CredentialHistory::Set(std::vector<Key> present, const std::vector<Key>& former) {
  const auto count = static_cast<ptrdiff_t>(present.size());
  std::vector<Key> keys = std::move(present);
  present_ = keys.size();
  for (const Key key : former) {
    if (keys.size() - present_ == most_former_) break;
    if (!std::binary_search(keys.begin(), keys.begin() + count, key)) keys.push_back(key);
  }
  if (keys == keys_) return;
  keys_ = keys;
  written_ = false;
  std::ranges::sort(keys);
  sorted_.Set(std::make_shared<const std::vector<Key>>(std::move(keys)));
}

void CredentialHistory::SetPresent(std::vector<Key> keys) {
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  Set(std::move(keys), keys_);
}

bool CredentialHistory::Knows(Key key) const {
  const auto sorted = sorted_.Get();
  return std::ranges::binary_search(*sorted, key);
}

// A damaged key is the key of no credential, so the file needs no checksum.
absl::Status CredentialHistory::Read(const std::string& file) {
  if (std::error_code error; !std::filesystem::exists(file, error)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string bytes, ReadFile(file, kLargestHistory));
  std::vector<Key> stored(bytes.size() / sizeof(Key));
  if (!stored.empty()) std::memcpy(stored.data(), bytes.data(), stored.size() * sizeof(Key));
  const auto first_former = keys_.begin() + static_cast<ptrdiff_t>(present_);
  std::vector<Key> former(first_former, keys_.end());
  for (const Key key : stored) {
    if (!Knows(key)) former.push_back(key);
  }
  Set({keys_.begin(), first_former}, former);
  written_ = keys_ == stored;
  return absl::OkStatus();
}

absl::Status CredentialHistory::KeepIn(const std::string& file) {
  if (!read_) RETURN_IF_ERROR(Read(file));
  read_ = true;
  if (written_ || keys_.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(WriteFile(
      file, 0600,
      std::string_view(reinterpret_cast<const char*>(keys_.data()), keys_.size() * sizeof(Key))));
  written_ = true;
  return absl::OkStatus();
}

}  // namespace skein::auth

#include "broker/access/auth/answer_cache.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "absl/strings/str_cat.h"
#include "broker/base/octets.h"

namespace skein::auth {

AnswerCache::AnswerCache(size_t max_entries, uint64_t most_bytes)
    : max_entries_(max_entries), secret_(32, '\0'), entries_(max_entries) {
  if (RAND_bytes(reinterpret_cast<unsigned char*>(secret_.data()),
                 static_cast<int>(secret_.size())) != 1)
    secret_.clear();
  SetMostBytes(most_bytes);
}

void AnswerCache::SetMostBytes(uint64_t bytes) {
  MutexLock lock(mutex_);
  entries_.SetMostBytes(bytes);
}

std::string AnswerCache::KeyOf(std::initializer_list<std::string_view> parts) const {
  if (secret_.empty()) return {};
  std::string all;
  for (const std::string_view part : parts) {
    absl::StrAppend(&all, part.size(), ":");  // keeps "ab" + "c" apart from "a" + "bc"
    all.append(part);
  }
  std::array<unsigned char, EVP_MAX_MD_SIZE> mark{};
  unsigned int size = 0;
  HMAC(EVP_sha256(), secret_.data(), static_cast<int>(secret_.size()), Octets(all), all.size(),
       mark.data(), &size);
  OPENSSL_cleanse(all.data(), all.size());
  return {mark.begin(), mark.begin() + size};
}

std::optional<Decision> AnswerCache::Find(const std::string& key, TimeMs now) {
  MutexLock lock(mutex_);
  const Entry* const entry = entries_.Find(key);
  if (entry == nullptr || entry->until <= now) return std::nullopt;
  return entry->decision;
}

void AnswerCache::Keep(const std::string& key, const Decision& decision, TimeMs until) {
  if (key.empty() || max_entries_ == 0) return;
  const Grant& grant = decision.grant;
  const uint64_t bytes = (2 * key.size()) + decision.detail.size() + grant.user_name.size() +
                         grant.client_id.size() + grant.tenant.size() +
                         (grant.rules == nullptr ? 0 : grant.rules->OwnBytes());
  MutexLock lock(mutex_);
  entries_.Touch(key, bytes) = {decision, until};
}

bool AnswerCache::Knows(const std::string& key) {
  MutexLock lock(mutex_);
  return entries_.Find(key) != nullptr;
}

}  // namespace skein::auth

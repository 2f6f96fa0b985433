#include "broker/admin/sign_in/token_claims.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/json_reader.h"

namespace skein::admin {
namespace {

// NOLINTNEXTLINE(misc-no-recursion): kMaxJsonDepth bounds it
const nlohmann::json* FindClaim(const nlohmann::json& claims, const std::string& path) {
  if (const auto whole = claims.find(path); whole != claims.end()) return &*whole;
  for (size_t dot = path.find('.'); dot != std::string::npos; dot = path.find('.', dot + 1)) {
    const auto inner = claims.find(path.substr(0, dot));
    if (inner == claims.end()) continue;
    if (const nlohmann::json* const found = FindClaim(*inner, path.substr(dot + 1))) return found;
  }
  return nullptr;
}

// NOLINTNEXTLINE(misc-no-recursion): kMaxJsonDepth bounds it
void AppendClaimNames(const nlohmann::json& claims, const std::string& prefix, std::string* names) {
  for (auto claim = claims.begin(); claim != claims.end(); ++claim) {
    if (names->size() > kMaxQuotedClaimBytes) return;
    if (claim->is_object() && !claim->empty()) {
      AppendClaimNames(*claim, prefix + claim.key() + ".", names);
    } else {
      absl::StrAppend(names, names->empty() ? "" : ", ", prefix, claim.key());
    }
  }
}

// Never cuts within a character of UTF-8.
std::string CutQuotation(std::string text) {
  if (text.size() <= kMaxQuotedClaimBytes) return text;
  size_t end = kMaxQuotedClaimBytes;
  while ((static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U)
    --end;
  text.resize(end);
  return text + " (and more)";
}

}  // namespace

TokenClaims::TokenClaims(std::string_view json) {
  nlohmann::json claims = ReadJson(json).value_or(nullptr);
  if (!claims.is_object()) claims = nlohmann::json::object();
  claims_ = std::make_shared<const nlohmann::json>(std::move(claims));
}

bool TokenClaims::Contains(const std::string& name) const {
  return FindClaim(*claims_, name) != nullptr;
}

bool TokenClaims::Has(const std::string& name, const std::string& text) const {
  const nlohmann::json* const claim = FindClaim(*claims_, name);
  if (claim == nullptr) return false;
  const auto is_text = [&](const nlohmann::json& value) {
    return value.is_string() && value.get_ref<const std::string&>() == text;
  };
  return claim->is_array() ? std::any_of(claim->begin(), claim->end(), is_text) : is_text(*claim);
}

std::string TokenClaims::Text(const std::string& name) const {
  const nlohmann::json* const claim = FindClaim(*claims_, name);
  return claim != nullptr && claim->is_string() ? claim->get<std::string>() : "";
}

std::string TokenClaims::Quote(const std::string& name) const {
  const nlohmann::json* const claim = FindClaim(*claims_, name);
  if (claim == nullptr) return "no " + name;
  return name + " " +
         CutQuotation(claim->dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

std::string TokenClaims::Names() const {
  std::string names;
  AppendClaimNames(*claims_, "", &names);
  return CutQuotation(std::move(names));
}

}  // namespace skein::admin

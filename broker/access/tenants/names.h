// The names that a tenant's clients have inside the broker.
//
// Purpose: client "pump" of tenant "acme" has the client id "$tenant/acme:pump", and user "pump"
// is "acme:pump". So a stored session knows its tenant without a field for it. An empty `tenant`
// means none, and leaves each name as it is. Thread: pure. docs/adr/0048 has the reasons.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace skein::tenants {

inline constexpr std::string_view kIdPrefix = "$tenant/";
inline constexpr std::string_view kDefaultRoot = "tenants";
// The user names of Kubernetes' service accounts begin so. They are no users of a tenant "system".
inline constexpr std::string_view kServiceAccountPrefix = "system:serviceaccount:";
inline constexpr size_t kMaxNameBytes = 64;  // also of the root
inline constexpr char kNameAllowed[] =
    "1 to 64 of a-z 0-9 . _ -, other than . and .., which a URL cannot hold";
inline constexpr char kPathAllowed[] = "1 to 64 of A-Z a-z 0-9 . _ - and / between levels";

inline bool IsNameCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
}

// A name that the admin API may give to a new tenant. A URL cannot hold "." or "..".
inline bool IsName(std::string_view text) {
  return !text.empty() && text.size() <= kMaxNameBytes &&
         std::ranges::all_of(text, IsNameCharacter) && text != "." && text != "..";
}

// A name in the configuration. It may come from a mount point, with capitals and levels.
inline bool IsPath(std::string_view text) {
  const auto allowed = [](char c) {
    return IsNameCharacter(c) || (c >= 'A' && c <= 'Z') || c == '/';
  };
  return !text.empty() && text.size() <= kMaxNameBytes && std::ranges::all_of(text, allowed) &&
         !text.starts_with('/') && !text.ends_with('/') && text.find("//") == text.npos;
}

// Returns true if the topics of one tenant would be among those of the other: "site", "site/a".
inline bool Overlap(std::string_view a, std::string_view b) {
  if (a.size() > b.size()) std::swap(a, b);
  return a.size() < b.size() && b.starts_with(a) && b[a.size()] == '/';
}

// An anonymous client stays anonymous.
inline std::string WholeUserName(std::string_view tenant, std::string_view own) {
  if (tenant.empty() || own.empty()) return std::string(own);
  return std::string(tenant).append(":").append(own);
}

// What all client ids of the tenant begin with.
inline std::string IdPrefixOf(std::string_view tenant) {
  return std::string(kIdPrefix).append(tenant).append(":");
}

inline std::string WholeClientId(std::string_view tenant, std::string_view own) {
  if (tenant.empty() || own.empty()) return std::string(own);
  return IdPrefixOf(tenant).append(own);
}

// Returns TENANT of "TENANT:REST". Whether that tenant exists is not checked.
inline std::string_view LeadingTenant(std::string_view text) {
  const size_t colon = text.find(':');
  return colon <= kMaxNameBytes ? text.substr(0, colon) : std::string_view();
}

// The tenant that a user name seems to have.
inline std::string_view TenantOfUser(std::string_view user_name) {
  return user_name.starts_with(kServiceAccountPrefix) ? "" : LeadingTenant(user_name);
}

inline std::string_view TenantOfId(std::string_view client_id) {
  if (!client_id.starts_with(kIdPrefix)) return {};
  return LeadingTenant(client_id.substr(kIdPrefix.size()));
}

// These two return the name as the client knows it. A name without the prefix stays as it is.
inline std::string_view OwnUserName(std::string_view tenant, std::string_view whole) {
  if (tenant.empty() || TenantOfUser(whole) != tenant) return whole;
  return whole.substr(tenant.size() + 1);
}

inline std::string_view OwnClientId(std::string_view tenant, std::string_view whole) {
  if (tenant.empty() || TenantOfId(whole) != tenant) return whole;
  return whole.substr(kIdPrefix.size() + tenant.size() + 1);
}

// Who is charged for a client at the node's bounds (docs/adr/0022): its user, or IdPrefixOf() its
// tenant. So a tenant gains nothing by having many users.
inline std::string_view HolderOf(std::string_view client_id, std::string_view user_name) {
  const std::string_view tenant = TenantOfId(client_id);
  return tenant.empty() ? user_name : client_id.substr(0, kIdPrefix.size() + tenant.size() + 1);
}

}  // namespace skein::tenants

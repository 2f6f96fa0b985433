// The tokens with which customers manage their tenants' users, and their entries in the catalog.
//
// Purpose: a token reads "skmq_TENANT_SECRET". The catalog has only its SHA-256, under the key
// "TENANT:ID", and the id is the beginning of that hash. So a request costs one hash and one
// lookup. docs/adr/0030 has the reasons. Thread: any. Limits: kMaxTokens for each tenant. Errors:
// an entry that cannot be decoded admits nobody, but it is listed and can be revoked.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/catalog/batch.h"
#include "broker/base/types.h"

namespace skein::tenants {

inline constexpr size_t kMaxTokens = 16;

struct Token {
  std::string tenant;
  std::string id;
  std::string sha256 = {};
  TimeMs created_at = 0;
  std::string note = {};
};

struct NewToken {
  Token token;
  std::string text;  // what the customer sends
};

// Returns nothing if there are no random numbers.
std::optional<NewToken> MakeToken(const std::string& tenant, std::string note, TimeMs now);
std::string HashOfToken(std::string_view text);

// Returns true if the text has the form that MakeToken() gives.
bool HasTokenForm(std::string_view text);
std::optional<Token> FindToken(std::string_view text, const catalog::Table& table);
// Oldest first.
std::vector<Token> TokensOf(const std::string& tenant, const catalog::Table& table);
// Stays true after the last token has ended, since its customer may still reach the admin port.
bool HasHadTokens(const catalog::Table& table);

void AddToken(const Token& token, const catalog::Table& table, catalog::Batch* batch);
void EraseToken(const Token& token, catalog::Batch* batch);
// Erases all tokens of the tenant, and what OrderWrite() has left.
void EraseTokens(const std::string& tenant, const catalog::Table& table, catalog::Batch* batch);
// Makes the batch conflict with any other one for which this was called with the same tenant, and
// which `table` lacks. Other tenants' batches cause no conflict.
void OrderWrite(const std::string& tenant, const catalog::Table& table, catalog::Batch* batch);

// Returns the tenant of a key of EntryKind::kTenantToken; empty: the entry is no token.
std::string_view TenantOfTokenKey(std::string_view key);

}  // namespace skein::tenants

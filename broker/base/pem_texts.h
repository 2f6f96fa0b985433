// Authorities, a certificate and its key, as libraries take them from memory.
//
// Purpose: what net/pem_files.h has read and checked. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace skein {

// When the files of one TLS endpoint stop working, in seconds since 1970. Nothing: there is no such
// file.
struct TlsExpiry {
  std::optional<int64_t> certificate;
  std::optional<int64_t> authorities;
  std::optional<int64_t> revocation_lists;
  bool operator==(const TlsExpiry&) const = default;
};

struct PemTexts {
  std::string ca;    // empty: the authorities that the system trusts
  std::string cert;  // `cert` and `key` are both set or both empty
  std::string key;
  TlsExpiry expiry;
  bool operator==(const PemTexts&) const = default;
};

}  // namespace skein

// Certificates that are handed to a library: gRPC, libcurl, librdkafka.
//
// Purpose: reads the files like all files that people edit (base/typed_text.h) and checks them, so
// that no library opens a file with rules and errors of its own. Thread: any. Errors:
// INVALID_ARGUMENT, "FILE: what is wrong".
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "broker/base/pem_texts.h"

namespace skein::net {

// File paths. Each may be empty, but `cert` and `key` are both set or both empty.
struct PemFiles {
  std::string ca;
  std::string cert;
  std::string key;
  bool library_decrypts_key = false;  // an encrypted key is passed on unchecked
  bool operator==(const PemFiles&) const = default;
};

// Fails unless each file parses completely and the key matches the certificate.
absl::StatusOr<PemTexts> ReadPemFiles(const PemFiles& files);

// Checks that `renewed` can replace `old`: the new certificate must be valid now. If `node` is not
// empty, the certificate must also have that DNS name. In that case renewed.ca must accept it if
// old.ca accepted the old certificate.
absl::Status CheckRenewal(const PemFiles& files, const PemTexts& old, const PemTexts& renewed,
                          const std::string& node);

}  // namespace skein::net

// PEM files, as OpenSSL's objects.
//
// Purpose: what the parts of a TlsContext share. For .cc files of this folder only. Thread: any.
// Errors: INVALID_ARGUMENT, "FILE: what is wrong".
#pragma once

#include <openssl/pem.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::net {

template <typename T, void (*kFree)(T*)>
struct Deleter {
  void operator()(T* object) const { kFree(object); }
};
using X509Ptr = std::unique_ptr<X509, Deleter<X509, X509_free>>;
using CrlPtr = std::unique_ptr<X509_CRL, Deleter<X509_CRL, X509_CRL_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY, EVP_PKEY_free>>;
using BioPtr = std::unique_ptr<BIO, Deleter<BIO, BIO_free_all>>;

// What OpenSSL says about the last failure; its queue is empty afterwards.
std::string LastTlsError();
absl::Status RefuseTlsFile(const std::string& file, std::string_view what);

// Both give at least one, in the file's order, and append the file's text to `digest` unless that
// is null. Blocks named TRUSTED CERTIFICATE count as certificates.
absl::StatusOr<std::vector<X509Ptr>> ReadCertificates(const std::string& file, std::string* digest);
absl::StatusOr<std::vector<CrlPtr>> ReadRevocationLists(const std::string& file,
                                                        std::string* digest);

// password_file: its first line is the key's password; empty: the key is not encrypted.
absl::StatusOr<KeyPtr> ReadPrivateKey(const std::string& file, const std::string& password_file);

}  // namespace skein::net

#include "broker/net/tls_certificates.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"

namespace skein::net {
namespace {

using NamesPtr = std::unique_ptr<GENERAL_NAMES, Deleter<GENERAL_NAMES, GENERAL_NAMES_free>>;

NamesPtr AlternativeNames(const X509* certificate) {
  return NamesPtr(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
}

// True if `other` has all the names of `first`.
bool HasNamesOf(const X509* other, const X509* first) {
  const NamesPtr wanted = AlternativeNames(first);
  const NamesPtr given = AlternativeNames(other);
  if (wanted == nullptr || given == nullptr) {
    return wanted == given &&
           X509_NAME_cmp(X509_get_subject_name(first), X509_get_subject_name(other)) == 0;
  }
  for (int i = 0; i < sk_GENERAL_NAME_num(wanted.get()); ++i) {
    bool found = false;
    for (int j = 0; j < sk_GENERAL_NAME_num(given.get()) && !found; ++j) {
      found = GENERAL_NAME_cmp(sk_GENERAL_NAME_value(wanted.get(), i),
                               sk_GENERAL_NAME_value(given.get(), j)) == 0;
    }
    if (!found) return false;
  }
  return true;
}

}  // namespace

absl::StatusOr<ServerCertificates::Entry> ServerCertificates::Read(const TlsCertificate& files) {
  ASSIGN_OR_RETURN(std::vector<X509Ptr> bundle, ReadCertificates(files.cert_file, nullptr));
  ASSIGN_OR_RETURN(KeyPtr key, ReadPrivateKey(files.key_file, files.key_password_file));
  Entry entry{files.cert_file, std::move(bundle.front()), std::move(key), {}};
  if (X509_check_private_key(entry.leaf.get(), entry.key.get()) != 1) {
    LastTlsError();
    return RefuseTlsFile(files.key_file, absl::StrCat("is not the key of ", files.cert_file));
  }
  bundle.erase(bundle.begin());
  entry.chain = std::move(bundle);
  return entry;
}

absl::StatusOr<std::shared_ptr<const ServerCertificates>> ServerCertificates::Load(
    const std::vector<TlsCertificate>& files) {
  auto made = std::make_shared<ServerCertificates>();
  for (const TlsCertificate& each : files) {
    ASSIGN_OR_RETURN(Entry entry, Read(each));
    Entry& added = made->entries_.emplace_back(std::move(entry));
    added.is_default = HasNamesOf(added.leaf.get(), made->entries_.front().leaf.get());
  }
  return std::shared_ptr<const ServerCertificates>(std::move(made));
}

absl::Status ServerCertificates::Serve(SSL_CTX* ctx) const {
  for (const Entry& entry : entries_) {
    X509* const leaf = entry.leaf.get();
    if (SSL_CTX_use_cert_and_key(ctx, leaf, entry.key.get(), nullptr, /*override=*/1) != 1)
      return RefuseTlsFile(entry.file, LastTlsError());
    // An authority that is too weak for the security level is left out; clients may have it.
    for (const X509Ptr& authority : entry.chain) {
      if (SSL_CTX_add1_chain_cert(ctx, authority.get()) != 1) LastTlsError();
    }
  }
  void* const self = const_cast<ServerCertificates*>(this);
  SSL_CTX_set_tlsext_servername_callback(ctx, OnServerName);
  SSL_CTX_set_tlsext_servername_arg(ctx, self);
  if (entries_.size() > 1) SSL_CTX_set_cert_cb(ctx, Choose, self);
  return absl::OkStatus();
}

bool ServerCertificates::Covers(const Entry& entry, const SSL* ssl) {
  const char* const name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  return name != nullptr && X509_check_host(entry.leaf.get(), name, 0, 0, nullptr) == 1;
}

bool ServerCertificates::CoversRequest(const SSL* ssl) const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [ssl](const Entry& entry) { return Covers(entry, ssl); });
}

int ServerCertificates::OnServerName(SSL* ssl, int*, void* self) {
  return static_cast<const ServerCertificates*>(self)->CoversRequest(ssl) ? SSL_TLSEXT_ERR_OK
                                                                          : SSL_TLSEXT_ERR_NOACK;
}

// A connection holds one certificate of each key type, the last that it was given.
int ServerCertificates::Choose(SSL* ssl, void* self) {
  const auto& all = *static_cast<const ServerCertificates*>(self);
  const bool by_name = all.CoversRequest(ssl);
  SSL_certs_clear(ssl);
  for (auto entry = all.entries_.rbegin(); entry != all.entries_.rend(); ++entry) {
    if (by_name ? !Covers(*entry, ssl) : !entry->is_default) continue;
    if (SSL_use_cert_and_key(ssl, entry->leaf.get(), entry->key.get(), nullptr, 1) != 1) return 0;
    for (const X509Ptr& authority : entry->chain) {
      if (SSL_add1_chain_cert(ssl, authority.get()) != 1) LastTlsError();
    }
  }
  return 1;
}

std::optional<int64_t> ServerCertificates::FirstExpiry() const {
  if (entries_.empty()) return std::nullopt;
  int64_t first = INT64_MAX;
  for (const Entry& entry : entries_)
    first = std::min(first, ExpiryOf(entry.leaf.get(), entry.chain));
  return first;
}

}  // namespace skein::net

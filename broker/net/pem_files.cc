#include "broker/net/pem_files.h"

#include <openssl/x509v3.h>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "broker/base/time_text.h"
#include "broker/net/clock.h"
#include "broker/net/tls_files.h"

namespace skein::net {
namespace {

// Tolerance for an issuer whose clock is ahead. It matters because a refused file is not read again
// until it changes.
constexpr int64_t kIssuerAheadSeconds = 300;

void FreeChain(STACK_OF(X509) * chain) {
  sk_X509_free(chain);
}

absl::Status ReadKeyOf(const X509* certificate, const PemFiles& files, std::string* text) {
  ASSIGN_OR_RETURN(*text, ReadPemBlocks(files.key, "pkey"));
  if (files.library_decrypts_key && IsEncryptedKey(*text)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const KeyPtr key, ParsePrivateKey(files.key, *text, ""));
  if (X509_check_private_key(certificate, key.get()) == 1) return absl::OkStatus();
  LastTlsError();
  return RefuseTlsFile(files.key, absl::StrCat("is not the key of ", files.cert));
}

// Returns an empty string if texts.ca accepts the certificate for both client and server use.
// Validity dates are ignored.
std::string WhyNoPeerAccepts(const PemTexts& texts) {
  const auto authorities = ParseCertificates("", texts.ca);
  const auto shown = ParseCertificates("", texts.cert);
  const std::unique_ptr<STACK_OF(X509), Deleter<STACK_OF(X509), FreeChain>> chain(
      sk_X509_new_null());
  if (!authorities.ok() || !shown.ok() || chain == nullptr) return "it cannot be checked";
  for (const X509Ptr& each : *shown)
    sk_X509_push(chain.get(), each.get());
  for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
    std::string why = WhyUntrusted(*authorities, shown->front().get(), chain.get(), purpose);
    if (!why.empty()) return why;
  }
  return {};
}

}  // namespace

absl::StatusOr<PemTexts> ReadPemFiles(const PemFiles& files) {
  PemTexts texts;
  if (!files.ca.empty()) {
    ASSIGN_OR_RETURN(const auto authorities, ReadCertificates(files.ca, &texts.ca));
    texts.expiry.authorities = NextExpiry(authorities);
  }
  if (files.cert.empty()) return texts;
  ASSIGN_OR_RETURN(const auto shown, ReadCertificates(files.cert, &texts.cert));
  const X509* const leaf = shown.front().get();
  texts.expiry.certificate = ExpiryOf(leaf, std::span(shown).subspan(1));
  RETURN_IF_ERROR(ReadKeyOf(leaf, files, &texts.key));
  return texts;
}

absl::Status CheckRenewal(const PemFiles& files, const PemTexts& old, const PemTexts& renewed,
                          const std::string& node) {
  if (renewed.cert.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto shown, ParseCertificates(files.cert, renewed.cert));
  X509* const leaf = shown.front().get();
  const int64_t now = Clock::Wall() / 1'000;
  const int64_t from = SecondsOf(X509_get0_notBefore(leaf));
  const int64_t until = SecondsOf(X509_get0_notAfter(leaf));
  if (until < now && renewed.cert != old.cert)
    return RefuseTlsFile(files.cert, "has expired at " + TimeText(until * 1'000));
  if (from > now + kIssuerAheadSeconds)
    return RefuseTlsFile(files.cert, "is not valid before " + TimeText(from * 1'000));
  if (node.empty()) return absl::OkStatus();
  constexpr unsigned kExactly = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS;
  if (X509_check_host(leaf, node.data(), node.size(), kExactly, nullptr) != 1)
    return RefuseTlsFile(files.cert, absl::StrCat("lacks the DNS name '", node, "', the node.id"));
  const std::string why = WhyNoPeerAccepts(renewed);
  if (why.empty() || !WhyNoPeerAccepts(old).empty()) return absl::OkStatus();
  return RefuseTlsFile(files.cert, absl::StrCat("is not accepted by ", files.ca, ": ", why));
}

}  // namespace skein::net

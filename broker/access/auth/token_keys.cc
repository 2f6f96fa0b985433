#include "broker/access/auth/token_keys.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <nlohmann/json.hpp>

#include <array>
#include <utility>
#include <vector>

#include "broker/base/base64.h"
#include "broker/base/deleter.h"
#include "broker/base/json_reader.h"
#include "broker/base/octets.h"

namespace skein::auth {
namespace {

using nlohmann::json;

using KeyPtr = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY, EVP_PKEY_free>>;
using KeyCtxPtr = std::unique_ptr<EVP_PKEY_CTX, Deleter<EVP_PKEY_CTX, EVP_PKEY_CTX_free>>;
using NumberPtr = std::unique_ptr<BIGNUM, Deleter<BIGNUM, BN_free>>;
using BuilderPtr = std::unique_ptr<OSSL_PARAM_BLD, Deleter<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free>>;
using ParamsPtr = std::unique_ptr<OSSL_PARAM, Deleter<OSSL_PARAM, OSSL_PARAM_free>>;
using DigestPtr = std::unique_ptr<EVP_MD_CTX, Deleter<EVP_MD_CTX, EVP_MD_CTX_free>>;
using SignaturePtr = std::unique_ptr<ECDSA_SIG, Deleter<ECDSA_SIG, ECDSA_SIG_free>>;
using BioPtr = std::unique_ptr<BIO, Deleter<BIO, BIO_free_all>>;
using X509Ptr = std::unique_ptr<X509, Deleter<X509, X509_free>>;

constexpr size_t kMinHmacSecretBytes = 32;
constexpr int kMinRsaBits = 2'048;

enum class KeyKind : uint8_t { kSecret, kRsa, kP256, kP384, kP521, kEd25519 };

struct AlgorithmRow {
  std::string_view name;
  const EVP_MD* (*digest)();  // null: the algorithm has its own
  bool pss;
};
constexpr AlgorithmRow kAlgorithms[] = {
    {"HS256", EVP_sha256, false}, {"HS384", EVP_sha384, false}, {"HS512", EVP_sha512, false},
    {"RS256", EVP_sha256, false}, {"RS384", EVP_sha384, false}, {"RS512", EVP_sha512, false},
    {"PS256", EVP_sha256, true},  {"PS384", EVP_sha384, true},  {"PS512", EVP_sha512, true},
    {"ES256", EVP_sha256, false}, {"ES384", EVP_sha384, false}, {"ES512", EVP_sha512, false},
    {"EdDSA", nullptr, false}};

KeyKind KindOf(TokenAlgorithm algorithm) {
  if (algorithm <= TokenAlgorithm::kHs512) return KeyKind::kSecret;
  if (algorithm <= TokenAlgorithm::kPs512) return KeyKind::kRsa;
  if (algorithm == TokenAlgorithm::kEdDsa) return KeyKind::kEd25519;
  if (algorithm == TokenAlgorithm::kEs256) return KeyKind::kP256;
  return algorithm == TokenAlgorithm::kEs384 ? KeyKind::kP384 : KeyKind::kP521;
}

// A text field of a JWK, decoded; empty if it is not there or not base64url.
std::string Field(const json& jwk, const char* name) {
  return DecodeBase64Url(TextMember(jwk, name)).value_or("");
}

KeyPtr FromParams(const char* type, OSSL_PARAM_BLD* builder) {
  const ParamsPtr params(OSSL_PARAM_BLD_to_param(builder));
  const KeyCtxPtr ctx(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  if (params == nullptr || ctx == nullptr || EVP_PKEY_fromdata_init(ctx.get()) != 1 ||
      EVP_PKEY_fromdata(ctx.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get()) != 1)
    return nullptr;
  return KeyPtr(key);
}

KeyPtr RsaKey(const json& jwk) {
  const std::string n = Field(jwk, "n"), e = Field(jwk, "e");
  const NumberPtr modulus(BN_bin2bn(Octets(n), static_cast<int>(n.size()), nullptr));
  const NumberPtr exponent(BN_bin2bn(Octets(e), static_cast<int>(e.size()), nullptr));
  const BuilderPtr builder(OSSL_PARAM_BLD_new());
  if (n.empty() || e.empty() || n.size() > 1'024 || e.size() > 8) return nullptr;
  OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
  OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
  return FromParams("RSA", builder.get());
}

struct Curve {
  std::string_view jwk;
  const char* group;
  size_t bytes;
  KeyKind kind;
};
constexpr Curve kCurves[] = {{"P-256", "prime256v1", 32, KeyKind::kP256},
                             {"P-384", "secp384r1", 48, KeyKind::kP384},
                             {"P-521", "secp521r1", 66, KeyKind::kP521}};

KeyPtr EcKey(const json& jwk, const Curve& curve) {
  const std::string x = Field(jwk, "x"), y = Field(jwk, "y");
  if (x.size() != curve.bytes || y.size() != curve.bytes) return nullptr;
  const std::string point = "\x04" + x + y;
  const BuilderPtr builder(OSSL_PARAM_BLD_new());
  OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.group, 0);
  OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                   point.size());
  return FromParams("EC", builder.get());
}

KeyPtr Ed25519Key(const json& jwk) {
  const std::string x = Field(jwk, "x");
  return KeyPtr(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, Octets(x), x.size()));
}

std::optional<KeyKind> KindOf(EVP_PKEY* key) {
  if (EVP_PKEY_is_a(key, "ED25519") == 1) return KeyKind::kEd25519;
  if (EVP_PKEY_is_a(key, "RSA") == 1)
    return EVP_PKEY_get_bits(key) >= kMinRsaBits ? std::optional(KeyKind::kRsa) : std::nullopt;
  std::array<char, 64> group{};
  size_t size = 0;
  if (EVP_PKEY_is_a(key, "EC") != 1 ||
      EVP_PKEY_get_group_name(key, group.data(), group.size(), &size) != 1)
    return std::nullopt;
  for (const Curve& curve : kCurves) {
    if (std::string_view(group.data(), size) == curve.group) return curve.kind;
  }
  return std::nullopt;
}

// RFC 7518 3.4: the two numbers side by side, to what OpenSSL wants.
std::string ToDer(std::string_view signature) {
  const size_t half = signature.size() / 2;
  const SignaturePtr made(ECDSA_SIG_new());
  BIGNUM* const r = BN_bin2bn(Octets(signature), static_cast<int>(half), nullptr);
  BIGNUM* const s = BN_bin2bn(Octets(signature.substr(half)), static_cast<int>(half), nullptr);
  ECDSA_SIG_set0(made.get(), r, s);
  unsigned char* der = nullptr;
  const int size = i2d_ECDSA_SIG(made.get(), &der);
  std::string text(reinterpret_cast<char*>(der), size > 0 ? static_cast<size_t>(size) : 0);
  OPENSSL_free(der);
  return text;
}

size_t SignatureBytes(KeyKind kind) {
  for (const Curve& curve : kCurves) {
    if (curve.kind == kind) return 2 * curve.bytes;
  }
  return 0;  // any
}

bool VerifyPublic(EVP_PKEY* key, const AlgorithmRow& row, std::string_view text,
                  std::string_view signature) {
  const DigestPtr ctx(EVP_MD_CTX_new());
  EVP_PKEY_CTX* parameters = nullptr;  // owned by ctx
  const EVP_MD* const digest = row.digest == nullptr ? nullptr : row.digest();
  ERR_clear_error();
  bool good =
      EVP_DigestVerifyInit(ctx.get(), &parameters, digest, nullptr, key) == 1 &&
      (!row.pss || (EVP_PKEY_CTX_set_rsa_padding(parameters, RSA_PKCS1_PSS_PADDING) == 1 &&
                    EVP_PKEY_CTX_set_rsa_pss_saltlen(parameters, RSA_PSS_SALTLEN_DIGEST) == 1));
  good = good && EVP_DigestVerify(ctx.get(), Octets(signature), signature.size(), Octets(text),
                                  text.size()) == 1;
  ERR_clear_error();
  return good;
}

bool VerifySecret(std::string_view secret, const AlgorithmRow& row, std::string_view text,
                  std::string_view signature) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> mac{};
  unsigned int size = 0;
  HMAC(row.digest(), secret.data(), static_cast<int>(secret.size()), Octets(text), text.size(),
       mac.data(), &size);
  return signature.size() == size && CRYPTO_memcmp(mac.data(), signature.data(), size) == 0;
}

}  // namespace

struct TokenKeys::Impl {
  struct Key {
    std::string id;
    KeyKind kind = KeyKind::kSecret;
    std::optional<TokenAlgorithm> only;  // the JWK's "alg"
    KeyPtr key;
    std::string secret;
  };
  std::vector<Key> keys;

  // False: it is of no use here.
  bool Add(const json& jwk);
};

bool TokenKeys::Impl::Add(const json& jwk) {
  if (!jwk.is_object()) return false;
  const std::string type = TextMember(jwk, "kty"), use = TextMember(jwk, "use"),
                    alg = TextMember(jwk, "alg");
  if (!use.empty() && use != "sig") return false;
  Key made;
  made.id = TextMember(jwk, "kid");
  if (!alg.empty()) {
    made.only = ParseTokenAlgorithm(alg);
    if (!made.only.has_value()) return false;
  }
  if (type == "oct") {
    made.secret = Field(jwk, "k");
    if (made.secret.size() < kMinHmacSecretBytes) return false;
  } else if (type == "RSA") {
    made.key = RsaKey(jwk);
  } else if (type == "OKP" && TextMember(jwk, "crv") == "Ed25519") {
    made.key = Ed25519Key(jwk);
  } else if (type == "EC") {
    for (const Curve& curve : kCurves) {
      if (TextMember(jwk, "crv") == curve.jwk) made.key = EcKey(jwk, curve);
    }
  }
  if (type != "oct") {
    const std::optional<KeyKind> kind = made.key == nullptr ? std::nullopt : KindOf(made.key.get());
    if (!kind.has_value()) return false;
    made.kind = *kind;
  }
  if (made.only.has_value() && KindOf(*made.only) != made.kind) return false;
  keys.push_back(std::move(made));
  return true;
}

std::optional<TokenAlgorithm> ParseTokenAlgorithm(std::string_view name) {
  for (size_t i = 0; i < std::size(kAlgorithms); ++i) {
    if (kAlgorithms[i].name == name) return static_cast<TokenAlgorithm>(i);
  }
  return std::nullopt;
}

TokenKeys::TokenKeys() : impl_(std::make_unique<Impl>()) {}

TokenKeys::~TokenKeys() {
  for (Impl::Key& key : impl_->keys)
    OPENSSL_cleanse(key.secret.data(), key.secret.size());
}

size_t TokenKeys::size() const {
  return impl_->keys.size();
}

absl::StatusOr<std::shared_ptr<const TokenKeys>> TokenKeys::FromJwks(std::string_view text) {
  const absl::StatusOr<json> set = ReadJson(text);
  if (!set.ok())
    return absl::InvalidArgumentError("no JWK Set: " + std::string(set.status().message()));
  if (!set->is_object() || !set->contains("keys") || !(*set)["keys"].is_array())
    return absl::InvalidArgumentError("no JWK Set: an object with a list 'keys' is expected");
  const json& list = (*set)["keys"];
  if (list.size() > kMaxKeys) return absl::InvalidArgumentError("more than 100 keys");
  std::shared_ptr<TokenKeys> made(new TokenKeys());
  for (const json& jwk : list)
    made->impl_->Add(jwk);
  if (made->size() == 0) {
    return absl::NotFoundError(
        "no key that can check signatures (RSA from 2048 bits, EC P-256, P-384 or P-521, Ed25519, "
        "oct from 32 bytes)");
  }
  return std::shared_ptr<const TokenKeys>(std::move(made));
}

absl::StatusOr<std::shared_ptr<const TokenKeys>> TokenKeys::FromPem(std::string_view pem) {
  const auto open = [pem] {
    return BioPtr(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  };
  KeyPtr key(PEM_read_bio_PUBKEY(open().get(), nullptr, nullptr, nullptr));
  if (key == nullptr) {
    const X509Ptr certificate(PEM_read_bio_X509(open().get(), nullptr, nullptr, nullptr));
    if (certificate != nullptr) key.reset(X509_get_pubkey(certificate.get()));
  }
  ERR_clear_error();
  const std::optional<KeyKind> kind = key == nullptr ? std::nullopt : KindOf(key.get());
  if (!kind.has_value()) {
    return absl::InvalidArgumentError(
        "no public key in PEM (RSA from 2048 bits, EC P-256, P-384 or P-521, Ed25519)");
  }
  std::shared_ptr<TokenKeys> made(new TokenKeys());
  made->impl_->keys.push_back({"", *kind, std::nullopt, std::move(key), ""});
  return std::shared_ptr<const TokenKeys>(std::move(made));
}

absl::StatusOr<std::shared_ptr<const TokenKeys>> TokenKeys::FromSecret(std::string_view secret) {
  if (secret.size() < kMinHmacSecretBytes)
    return absl::InvalidArgumentError("the secret is shorter than 32 bytes");
  std::shared_ptr<TokenKeys> made(new TokenKeys());
  made->impl_->keys.push_back({"", KeyKind::kSecret, std::nullopt, nullptr, std::string(secret)});
  return std::shared_ptr<const TokenKeys>(std::move(made));
}

TokenKeys::Result TokenKeys::Verify(TokenAlgorithm algorithm, std::string_view kid,
                                    std::string_view text, std::string_view signature) const {
  const AlgorithmRow& row = kAlgorithms[static_cast<size_t>(algorithm)];
  const KeyKind kind = KindOf(algorithm);
  const size_t wanted = SignatureBytes(kind);
  std::string der;
  if (wanted > 0) {
    if (signature.size() != wanted) return Result::kBad;
    der = ToDer(signature);
    signature = der;
  }
  Result result = Result::kNoKey;
  for (const Impl::Key& key : impl_->keys) {
    if (key.kind != kind || (key.only.has_value() && *key.only != algorithm)) continue;
    if (!kid.empty() && !key.id.empty() && key.id != kid) continue;
    const bool good = kind == KeyKind::kSecret ? VerifySecret(key.secret, row, text, signature)
                                               : VerifyPublic(key.key.get(), row, text, signature);
    if (good) return Result::kGood;
    result = Result::kBad;
  }
  return result;
}

}  // namespace skein::auth

#include "broker/net/tls_transport.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/base/mutex.h"
#include "broker/base/status.h"
#include "broker/base/system_authorities.h"
#include "broker/net/tls_files.h"
#include "broker/net/tls_psk.h"

namespace skein::net {
namespace {

// Log texts outlive the connections they are about; there are as many as OpenSSL has reasons.
std::string_view Intern(std::string text) {
  static Mutex mutex;
  static std::set<std::string>* const texts = new std::set<std::string>();
  MutexLock lock(mutex);
  return *texts->insert(std::move(text)).first;
}

std::string TextOf(const ASN1_STRING* string) {
  unsigned char* bytes = nullptr;
  const int size = ASN1_STRING_to_UTF8(&bytes, string);
  if (size < 0) return {};
  std::string text(reinterpret_cast<char*>(bytes), static_cast<size_t>(size));
  OPENSSL_free(bytes);
  return text;
}

std::string Hex(const unsigned char* bytes, size_t size) {
  return absl::BytesToHexString({reinterpret_cast<const char*>(bytes), size});
}

void ReadNames(X509* certificate, CertificateIdentity* identity) {
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names, i);
    if (name->type == GEN_DNS) identity->dns_names.push_back(TextOf(name->d.dNSName));
    if (name->type == GEN_URI) identity->uris.push_back(TextOf(name->d.uniformResourceIdentifier));
    if (name->type == GEN_EMAIL) identity->emails.push_back(TextOf(name->d.rfc822Name));
  }
  GENERAL_NAMES_free(names);
}

std::unique_ptr<CertificateIdentity> IdentityOf(X509* certificate) {
  auto identity = std::make_unique<CertificateIdentity>();
  X509_NAME* const subject = X509_get_subject_name(certificate);
  int at = -1;
  for (int next; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
    at = next;
  if (at >= 0) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, at);
    identity->common_name = TextOf(X509_NAME_ENTRY_get_data(entry));
  }
  ReadNames(certificate, identity.get());
  BIO* const out = BIO_new(BIO_s_mem());
  X509_NAME_print_ex(out, subject, 0, XN_FLAG_RFC2253);
  char* text = nullptr;
  const auto size = BIO_get_mem_data(out, &text);
  identity->subject.assign(text, static_cast<size_t>(size));
  BIO_free(out);
  const ASN1_INTEGER* const serial = X509_get0_serialNumber(certificate);
  identity->serial =
      Hex(ASN1_STRING_get0_data(serial), static_cast<size_t>(ASN1_STRING_length(serial)));
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int length = 0;
  X509_digest(certificate, EVP_sha256(), digest.data(), &length);
  identity->fingerprint = Hex(digest.data(), length);
  return identity;
}

// The first byte of a connection: a record's type (RFC 8446 5.1), or an old hello's length.
bool IsPlainText(char first) {
  const auto byte = static_cast<unsigned char>(first);
  return byte < 0x80 && (byte < 0x14 || byte > 0x17);
}

bool IsPeerGone(const IoResult& wrote) {
  return wrote.error == ECONNRESET || wrote.error == EPIPE;
}

class TlsTransport final : public Transport {
 public:
  TlsTransport(std::shared_ptr<const TlsContext> context, std::unique_ptr<Transport> below, int fd,
               SSL* ssl)
      : context_(std::move(context)),
        below_(std::move(below)),
        ssl_(ssl),
        fd_(fd),
        record_size_(context_ == nullptr ? TlsRecordSize::kLargest : context_->record_bytes()) {
    SSL_set_app_data(ssl_, &record_size_);
    if (context_ != nullptr) preshared_keys_ = context_->preshared_keys();
    if (preshared_keys_ != nullptr) SetPresharedKeys(preshared_keys_.get(), ssl_);
    BIO* const bio = BIO_new(Method());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_, bio, bio);
    SSL_set_accept_state(ssl_);
  }
  // This side begins.
  void Dial() {
    SSL_set_connect_state(ssl_);
    wants_write_ = true;
  }
  ~TlsTransport() override { SSL_free(ssl_); }

  IoResult Read(char* buffer, size_t size) override;
  IoResult Write(const iovec* parts, int count) override;
  IoResult Flush() override;
  void Shutdown() override;

  bool wants_write() const override {
    return wants_write_ || !held_.empty() || (below_ != nullptr && below_->wants_write());
  }
  bool has_input() const override {
    return !drained_ && (SSL_has_pending(ssl_) == 1 || (below_ != nullptr && below_->has_input()));
  }
  bool handshaking() const override { return handshaking_; }
  const PeerAddress* peer() const override { return below_ == nullptr ? nullptr : below_->peer(); }
  const CertificateIdentity* certificate() const override { return identity_.get(); }
  std::string_view psk_identity() const override {
    return handshaking_ ? std::string_view() : ProvenPskIdentity(ssl_);
  }
  uint64_t anchor() const override {
    return handshaking_ || context_ == nullptr ? 0 : context_->AnchorOf(ssl_);
  }
  bool RevokedBy(const TlsContext& now) const override {
    return !handshaking_ && context_ != nullptr && now.Revokes(ssl_, *context_);
  }
  std::string_view failure() const override { return failure_; }

 private:
  static const BIO_METHOD* Method();
  static int BioRead(BIO* bio, char* buffer, int size);
  static int BioWrite(BIO* bio, const char* data, int size);
  static long BioControl(BIO*, int command, long, void*) {  // NOLINT(google-runtime-int)
    return command == BIO_CTRL_FLUSH ? 1 : 0;
  }

  IoResult Handshake();
  // Appends the records for `plain`. kOk: of so many bytes.
  IoResult Encrypt(std::string_view plain, std::string* records);
  // Writes the records. kWouldBlock: the rest is in held_.
  IoResult Send(std::string_view records);
  // kOk: nothing is held any more.
  IoResult SendHeld();
  std::string Reason(unsigned long code, const char* text) const;  // NOLINT(google-runtime-int)
  // What a call that did not succeed means.
  IoResult Explain(int result);

  std::shared_ptr<const TlsContext> context_;
  std::unique_ptr<Transport> below_;
  std::unique_ptr<CertificateIdentity> identity_;
  PresharedKeysPtr preshared_keys_;  // the listener's; after the handshake only the client's
  SSL* const ssl_;
  std::string_view failure_;
  std::string held_;  // records that were taken from the caller, but refused by the descriptor
  std::string* collected_ = nullptr;  // where OpenSSL's output goes during Encrypt()
  const int fd_;
  int error_ = 0;  // of the descriptor
  TlsRecordSize record_size_;
  bool handshaking_ = true;
  bool wants_write_ = false;
  bool drained_ = true;  // OpenSSL has asked for more input since it last gave some
  bool heard_ = false;
  bool peer_gone_ = false;   // writes fail, but input may be left
  bool plain_text_ = false;  // the first byte was not TLS
  bool broken_ = false;      // no further call may be made
};

const BIO_METHOD* TlsTransport::Method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "skeinmq");
    BIO_meth_set_read(made, BioRead);
    BIO_meth_set_write(made, BioWrite);
    BIO_meth_set_ctrl(made, BioControl);
    return made;
  }();
  return method;
}

int TlsTransport::BioRead(BIO* bio, char* buffer, int size) {
  auto* const self = static_cast<TlsTransport*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  const IoResult got = net::Read(self->fd_, self->below_.get(), buffer, static_cast<size_t>(size));
  if (got.status == IoStatus::kOk) {
    if (!std::exchange(self->heard_, true)) self->plain_text_ = IsPlainText(buffer[0]);
    return static_cast<int>(got.bytes);
  }
  if (got.status == IoStatus::kWouldBlock) BIO_set_retry_read(bio);
  self->error_ = got.error;
  return got.status == IoStatus::kClosed ? 0 : -1;
}

int TlsTransport::BioWrite(BIO* bio, const char* data, int size) {
  auto* const self = static_cast<TlsTransport*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (self->collected_ != nullptr) {
    self->collected_->append(data, static_cast<size_t>(size));
    return size;
  }
  // An alert must not overtake the records that wait.
  if (!self->held_.empty()) {
    BIO_set_retry_write(bio);
    return -1;
  }
  const iovec part{const_cast<char*>(data), static_cast<size_t>(size)};
  const IoResult put = Writev(self->fd_, self->below_.get(), &part, 1);
  if (put.status == IoStatus::kOk) return static_cast<int>(put.bytes);
  // OpenSSL allows no read after a failed write, so it is not told of this failure.
  if (!self->handshaking_ && IsPeerGone(put)) {
    self->peer_gone_ = true;
    return size;
  }
  if (put.status == IoStatus::kWouldBlock) BIO_set_retry_write(bio);
  self->error_ = put.error;
  return -1;
}

std::string TlsTransport::Reason(unsigned long code, const char* text) const {  // NOLINT
  if (plain_text_) return "plain text on a TLS port";
  if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_GET_REASON(code) == SSL_R_TLSV1_ALERT_UNKNOWN_CA) {
    return std::string(text) + ": the " + (SSL_is_server(ssl_) == 1 ? "client" : "server") +
           " does not trust this certificate; give it the authority's";
  }
  if (ERR_GET_LIB(code) != ERR_LIB_SSL || ERR_GET_REASON(code) != SSL_R_CERTIFICATE_VERIFY_FAILED)
    return text;
  return std::string(text) + ": " + X509_verify_cert_error_string(SSL_get_verify_result(ssl_));
}

IoResult TlsTransport::Explain(int result) {
  switch (SSL_get_error(ssl_, result)) {
    case SSL_ERROR_WANT_READ:
      drained_ = true;
      return {IoStatus::kWouldBlock};
    case SSL_ERROR_WANT_WRITE:
      wants_write_ = true;
      return {IoStatus::kWouldBlock};
    case SSL_ERROR_ZERO_RETURN:
      return {IoStatus::kClosed};
    default:
      break;
  }
  broken_ = true;
  const unsigned long code = ERR_peek_error();  // NOLINT(google-runtime-int)
  const char* const reason = code == 0 ? nullptr : ERR_reason_error_string(code);
  ERR_clear_error();
  if (reason == nullptr) {
    if (below_ != nullptr) failure_ = below_->failure();
    if (error_ == 0) return {IoStatus::kClosed};
    return {IoStatus::kError, 0, error_};
  }
  failure_ = Intern(std::string("tls: ") + Reason(code, reason));
  return {IoStatus::kError, 0, EPROTO};
}

IoResult TlsTransport::Handshake() {
  const int result = SSL_do_handshake(ssl_);
  if (result != 1) return Explain(result);
  // The result is of the chain that came with this handshake, or with the one it resumes: time has
  // gone on since then.
  X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate != nullptr && SSL_session_reused(ssl_) == 1 &&
      X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
    broken_ = true;
    failure_ = "tls: the client certificate of the resumed session has expired";
    return {IoStatus::kError, 0, EPROTO};
  }
  handshaking_ = false;
  if (preshared_keys_ != nullptr) preshared_keys_ = KeepOnlyProvenKey(ssl_);
  if (certificate != nullptr && SSL_get_verify_result(ssl_) == X509_V_OK) {
    identity_ = IdentityOf(certificate);
    identity_->revocation_ids = RevocationIdsOf(certificate, SSL_get_peer_cert_chain(ssl_));
  }
  return {IoStatus::kOk};
}

IoResult TlsTransport::Read(char* buffer, size_t size) {
  if (broken_) return {IoStatus::kError, 0, EPROTO};
  ERR_clear_error();
  error_ = 0;
  wants_write_ = false;
  if (handshaking_) {
    if (const IoResult shaken = Handshake(); shaken.status != IoStatus::kOk) return shaken;
  }
  size_t bytes = 0;
  const int result = SSL_read_ex(ssl_, buffer, size, &bytes);
  if (result != 1) return Explain(result);
  record_size_.OnReceived(bytes);  // one call reads from one record
  drained_ = false;
  return {IoStatus::kOk, bytes};
}

IoResult TlsTransport::Encrypt(std::string_view plain, std::string* records) {
  collected_ = records;
  size_t taken = 0;
  int result = 1;
  while (result == 1 && taken < plain.size()) {
    const std::string_view record = plain.substr(taken, record_size_.bytes());
    size_t bytes = 0;
    result = SSL_write_ex(ssl_, record.data(), record.size(), &bytes);
    if (result == 1) taken += bytes;
  }
  collected_ = nullptr;
  if (result == 1) return {IoStatus::kOk, taken};
  const IoResult why = Explain(result);
  return why.status == IoStatus::kWouldBlock && taken > 0 ? IoResult{IoStatus::kOk, taken} : why;
}

IoResult TlsTransport::Send(std::string_view records) {
  while (!records.empty() && !peer_gone_) {
    const iovec part{const_cast<char*>(records.data()), records.size()};
    const IoResult put = Writev(fd_, below_.get(), &part, 1);
    if (put.status == IoStatus::kOk) {
      records.remove_prefix(put.bytes);
    } else if (put.status == IoStatus::kWouldBlock) {
      held_ = records;
      return put;
    } else if (IsPeerGone(put)) {
      peer_gone_ = true;
    } else {
      broken_ = true;
      return put;
    }
  }
  if (peer_gone_) return {IoStatus::kError, 0, EPIPE};
  return {IoStatus::kOk};
}

IoResult TlsTransport::SendHeld() {
  return held_.empty() ? Send({}) : Send(std::exchange(held_, {}));
}

IoResult TlsTransport::Write(const iovec* parts, int count) {
  if (broken_) return {IoStatus::kError, 0, EPROTO};
  if (handshaking_) return {IoStatus::kWouldBlock};
  ERR_clear_error();
  error_ = 0;
  wants_write_ = false;
  if (const IoResult sent = SendHeld(); sent.status != IoStatus::kOk) return sent;
  thread_local std::array<char, TlsRecordSize::kLargest> scratch;
  size_t size = 0;
  for (int i = 0; i < count && size < scratch.size(); ++i) {
    const size_t part = std::min(parts[i].iov_len, scratch.size() - size);
    if (part > 0) std::memcpy(scratch.data() + size, parts[i].iov_base, part);
    size += part;
  }
  if (size == 0) return {IoStatus::kOk};
  thread_local std::string records;
  records.clear();
  const IoResult taken = Encrypt({scratch.data(), size}, &records);
  const IoResult sent = Send(records);
  return sent.status == IoStatus::kOk || sent.status == IoStatus::kWouldBlock ? taken : sent;
}

IoResult TlsTransport::Flush() {
  if (broken_) return {IoStatus::kError, 0, EPROTO};
  if (below_ != nullptr && below_->wants_write()) {
    const IoResult flushed = below_->Flush();
    if (flushed.status != IoStatus::kOk) return flushed;
  }
  if (!wants_write_ && held_.empty()) return {IoStatus::kOk};
  ERR_clear_error();
  error_ = 0;
  wants_write_ = false;
  // What a read had to say (an answer to a key update) is said by the next one.
  drained_ = false;
  if (handshaking_) return Handshake();
  return SendHeld();
}

void TlsTransport::Shutdown() {
  if (!broken_ && !handshaking_) {
    ERR_clear_error();
    if (SendHeld().status == IoStatus::kOk) SSL_shutdown(ssl_);
    ERR_clear_error();
  }
  if (below_ != nullptr) return below_->Shutdown();
  ShutdownWrite(fd_);
}

absl::Status TrustOnly(const std::string& file, SSL_CTX* context) {
  ASSIGN_OR_RETURN(const auto authorities, ReadCertificates(file, nullptr));
  for (const X509Ptr& each : authorities)
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get());
  return absl::OkStatus();
}

absl::Status ShowCertificate(const TlsClientOptions& options, SSL_CTX* context) {
  ASSIGN_OR_RETURN(const auto shown, ReadCertificates(options.cert_file, nullptr));
  ASSIGN_OR_RETURN(const KeyPtr key, ReadPrivateKey(options.key_file, ""));
  bool taken = SSL_CTX_use_cert_and_key(context, shown.front().get(), key.get(), nullptr, 1) == 1;
  for (size_t i = 1; i < shown.size() && taken; ++i)
    taken = SSL_CTX_add1_chain_cert(context, shown[i].get()) == 1;
  return taken ? absl::OkStatus() : RefuseTlsFile(options.cert_file, LastTlsError());
}

}  // namespace

std::unique_ptr<Transport> MakeTlsTransport(std::shared_ptr<const TlsContext> context,
                                            std::unique_ptr<Transport> below, int fd) {
  SSL* const ssl = context->NewConnection();
  if (ssl == nullptr) return nullptr;
  return std::make_unique<TlsTransport>(std::move(context), std::move(below), fd, ssl);
}

std::unique_ptr<Transport> MakePeerTransport(std::shared_ptr<const TlsContext> context, int fd,
                                             const std::string& name, bool dialed) {
  SSL* const ssl = context->NewConnection();
  if (ssl == nullptr) return nullptr;
  SSL_set_hostflags(ssl, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS);
  SSL_set1_host(ssl, name.c_str());
  auto transport = std::make_unique<TlsTransport>(std::move(context), nullptr, fd, ssl);
  if (dialed) transport->Dial();
  return transport;
}

absl::StatusOr<std::unique_ptr<Transport>> MakeClientTransport(const TlsClientOptions& options,
                                                               int fd, const std::string& host) {
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> owned(SSL_CTX_new(TLS_client_method()),
                                                           SSL_CTX_free);
  SSL_CTX* const context = owned.get();
  if (context == nullptr) return absl::ResourceExhaustedError("tls: out of memory");
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  if (options.ca_file.empty()) {
    SSL_CTX_set_default_verify_paths(context);
    const std::string bundle = SystemCaFileUnknownToOpenSsl();
    if (!bundle.empty() && SSL_CTX_load_verify_file(context, bundle.c_str()) != 1)
      return absl::InvalidArgumentError(bundle + ": no certificates can be read");
  } else if (absl::Status trusted = TrustOnly(options.ca_file, context); !trusted.ok()) {
    return trusted;
  }
  if (!options.cert_file.empty()) RETURN_IF_ERROR(ShowCertificate(options, context));
  SSL* const ssl = SSL_new(context);
  if (ssl == nullptr) return absl::ResourceExhaustedError("tls: out of memory");
  auto transport = std::make_unique<TlsTransport>(nullptr, nullptr, fd, ssl);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) != 1) {
    if (host.empty() || SSL_set1_host(ssl, host.c_str()) != 1)
      return absl::InvalidArgumentError("tls: '" + host + "' is no name of a host");
    SSL_set_tlsext_host_name(ssl, host.c_str());
  }
  if (!options.alpn.empty()) {
    const std::string list = static_cast<char>(options.alpn.size()) + options.alpn;
    SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(list.data()),
                        static_cast<unsigned>(list.size()));
  }
  transport->Dial();
  return transport;
}

}  // namespace skein::net

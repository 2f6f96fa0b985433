// See listener_url.h.
#include "broker/server/config/listener_url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "broker/base/typed_text.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/record_lists.h"

namespace skein::config {
namespace {

struct SchemeRow {
  std::string_view prefix;
  Scheme scheme;
  uint16_t port;  // when the URL has none
};
constexpr SchemeRow kSchemes[] = {
    {"tcp://", Scheme::kTcp, 1883},   {"tls://", Scheme::kTls, 8883},
    {"ws://", Scheme::kWs, 8083},     {"wss://", Scheme::kWss, 8084},
    {"http://", Scheme::kHttp, 8080}, {"https://", Scheme::kHttps, 8443}};
constexpr Range kConnections{1, UINT32_MAX};
constexpr std::string_view kUrlForm =
    "tcp://HOST:PORT, tls://, ws://, wss://, http:// or https://, for example tcp://127.0.0.1:1883";
constexpr std::string_view kName = "1..64 characters";
constexpr std::string_view kTlsVersions[] = {"1.2", "1.3"};
constexpr std::string_view kClientCertificates[] = {"none", "optional", "required"};
constexpr std::string_view kFile = "a path";

bool IsIpv4(const std::string& host) {
  in_addr address;
  return inet_pton(AF_INET, host.c_str(), &address) == 1;
}

bool IsIpv6(const std::string& host) {
  in6_addr address;
  return inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

// Letters, digits, dots and dashes with at least one letter, so that "1.2.3" is not taken for a
// name.
bool IsHostName(std::string_view host) {
  return IsMachineName(host) && std::any_of(host.begin(), host.end(), absl::ascii_isalpha);
}

bool IsName(std::string_view text) {
  return !text.empty() && text.size() <= 64;
}

bool ArePaths(std::string_view text) {
  const std::vector<std::string> paths = SplitList(text);
  return std::all_of(paths.begin(), paths.end(),
                     [](const std::string& path) { return path.starts_with('/'); });
}

// A listener is read into a draft, see kListeners.
ListenerDraft* DraftOf(void* record) {
  return static_cast<ListenerDraft*>(static_cast<Listener*>(record));
}

// `field` where the default depends on others: the draft keeps what was said.
template <auto kSaid>
constexpr Field Drafted(Field field) {
  field.set = [](const Field& self, std::string_view text, void* record) -> Refusal {
    return RefusalUnless(ReadValue(self, text, &(DraftOf(record)->*kSaid).emplace()), self);
  };
  return field;
}

ClientCertificates UsualCertificates(const Listener& listener) {
  return listener.client_ca_file.empty() ? ClientCertificates::kNone
                                         : ClientCertificates::kRequired;
}

constexpr Field ClientCertificatesField() {
  Field field = Drafted<&ListenerDraft::certificates>(Word<&Listener::client_certificates>(
      "client_certificates", kClientCertificates, "Whether clients show a certificate."));
  field.usual = "required with client_ca_file, else none";
  field.get = [](const Field& self, const void* record) {
    const Listener& listener = *static_cast<const Listener*>(record);
    const ClientCertificates value = listener.client_certificates;
    return value == UsualCertificates(listener) ? "" : WriteValue(self, value);
  };
  return field;
}

constexpr Field RecordBytesField() {
  Field field =
      Number<&Listener::tls_record_bytes>(
          "tls_record_bytes", Unit::kBytes, {512, 16 << 10},
          "Most data in one TLS record to a client. A reload changes it for new connections.")
          .Usually("1900, or what the client shows that it takes");
  field.get = [](const Field& self, const void* record) {
    const uint16_t bytes = static_cast<const Listener*>(record)->tls_record_bytes;
    return bytes == 0 ? "" : WriteValue(self, bytes);
  };
  return field;
}

constexpr Field kListenerFields[] = {
    {.name = "url",
     .help = "Where to listen. IPv6 in brackets (`tcp://[::1]:1883`); port 0 lets the system pick; "
             "without a port it is 1883 for tcp, 8883 for tls, 8083 for ws, 8084 for wss, 8080 for "
             "http, 8443 for https.",
     .allowed = kUrlForm,
     .usual = "required",
     .set = [](const Field&, std::string_view text,
               void* record) { return SetListenerUrl(text, DraftOf(record)); },
     .get = [](const Field&,
               const void* record) { return FormatUrl(*static_cast<const Listener*>(record)); }},
    Text<&Listener::name>("name", kName, "Name in logs.", IsName).Usually("the URL"),
    Drafted<&ListenerDraft::anonymous>(
        Flag<&Listener::allow_anonymous>("allow_anonymous",
                                         "Whether a client without credentials is served. "
                                         "Elsewhere than on loopback it must be said. A reload "
                                         "can turn it off, but not on."))
        .Usually("true on loopback without authentication, else false"),
    Number<&Listener::max_connections>(
        "max_connections", Unit::kCount, kConnections,
        "Connections on this listener; more are refused as for limits.max_connections.")
        .Usually("1000000"),
    Text<&Listener::authentication>("authentication", "names of authenticators",
                                    "Authenticators that are asked about a client, in this order. "
                                    "The first that allows or denies decides.")
        .Reloads(),
    Text<&Listener::authorization_file>("authorization_file", kFile,
                                        "Access rules for the clients of this listener.")
        .Usually("authorization.file")
        .Reloads(),
    Number<&Listener::max_handshakes>("max_handshakes", Unit::kCount, kConnections,
                                      "Connections without an accepted CONNECT. One more displaces "
                                      "the oldest if that has had 10 s, or is closed at accept."),
    Number<&Listener::tcp_keep_alive>(
        "tcp_keep_alive", Unit::kSeconds, {0, 32'767},
        "An idle connection gets a TCP keepalive probe this often, so that load balancers and NATs "
        "keep it; 0 is never. A client that answers none is disconnected at 1.5 times its MQTT "
        "keep alive, or after 127 probes if it has none."),
    Number<&Listener::publish_rate>(
        "publish_rate", Unit::kCount, kRates,
        "PUBLISH of one client a second; beyond, it is throttled. 0 is no limit."),
    Number<&Listener::publish_bytes>(
        "publish_bytes", Unit::kBytes, kRates,
        "Bytes of PUBLISH of one client a second; beyond, it is throttled. 0 is no limit."),
    Number<&Listener::publish_patience>(
        "publish_patience", Unit::kSeconds, {0, 86'400},
        "A client that has been over publish_rate or publish_bytes for so long without a rest is "
        "disconnected with 0x96; 0 is never."),
    Number<&Listener::total_publish_rate>("total_publish_rate", Unit::kCount, kRates,
                                          "PUBLISH of all clients of the listener a second; "
                                          "beyond, they are throttled. 0 is no limit."),
    Number<&Listener::total_publish_bytes>("total_publish_bytes", Unit::kBytes, kRates,
                                           "The same in bytes."),
    Text<&Listener::tenant>("tenant", tenants::kPathAllowed, "The tenant of all its clients.",
                            tenants::IsPath)
        .Usually("as the credentials say"),
    Flag<&Listener::mount_response_topic>("mount_response_topic",
                                          "A tenant's Response Topics get its prefix. false: a "
                                          "client can make a responder publish to another tenant."),
    Number<&Listener::connection_rate>(
        "connection_rate", Unit::kCount, kRates,
        "New connections a second; more are closed at accept. 0 is no limit.")
        .Reloads(),
    Number<&Listener::connection_rate_per_source>(
        "connection_rate_per_source", Unit::kCount, kRates,
        "The same from one IPv4 address or one IPv6 /64. Behind a load balancer it is the client's "
        "address that counts, and CONNACK says 0x9F. 0 is no limit.")
        .Reloads(),
    Text<&Listener::proxy_from>(
        "proxy_from", "addresses and ranges, 192.0.2.0/24",
        "Load balancers. A PROXY header (version 1 or 2) is then required, "
        "and other sources are refused. Turning it on or off needs a restart.")
        .Reloads(),
    Text<&Listener::cert_files>(
        "cert_file", kFile,
        "PEM: the certificate and those that lead to its authority. "
        "Several files: chosen by SNI and key type, the first is the default. https needs it, too.")
        .Usually("required for tls and wss")
        .Reloads(),
    Text<&Listener::key_files>("key_file", kFile, "PEM: the private key; as many as cert_file.")
        .Usually("required for tls and wss")
        .Reloads(),
    Text<&Listener::key_password_file>("key_password_file", kFile,
                                       "First line: the password of the private keys.")
        .Reloads(),
    Text<&Listener::client_ca_file>("client_ca_file", kFile,
                                    "PEM: authorities that client certificates must come from.")
        .Reloads(),
    ClientCertificatesField().Reloads(),
    Text<&Listener::crl_file>(
        "crl_file", kFile,
        "PEM: revoked client certificates, signed by an authority of client_ca_file. When it is "
        "overdue, certificates of that authority are refused.")
        .Reloads(),
    Text<&Listener::psk_file>("psk_file", kFile,
                              "Pre-shared keys, as lines of `identity:hex`. Makes cert_file "
                              "optional, and adds PSK ciphers.")
        .Reloads(),
    Text<&Listener::psk_hint>("psk_hint", "up to 256 bytes",
                              "Tells TLS 1.2 clients which key to use.")
        .Reloads(),
    RecordBytesField().Reloads(),
    Word<&Listener::only_tls13>("tls_min_version", kTlsVersions, "Oldest TLS.").Reloads(),
    Text<&Listener::ciphers>(
        "ciphers", "OpenSSL's notation",
        "Ciphers of TLS 1.2. Old ones, without AEAD or forward secrecy, are taken with a warning.")
        .Usually("ECDHE with an AEAD")
        .Reloads(),
    Text<&Listener::ciphersuites>("ciphersuites", "OpenSSL's notation", "Ciphers of TLS 1.3.")
        .Usually("OpenSSL's")
        .Reloads(),
    Flag<&Listener::session_resumption>("session_resumption",
                                        "Whether TLS sessions can be resumed.")
        .Reloads(),
    Text<&Listener::paths>("paths", "paths that begin with /",
                           "WebSocket paths served; empty: all.", ArePaths)
        .Reloads(),
    Text<&Listener::origins>(
        "origins", "origins, https://app.example, or *",
        "Web pages that may connect. Clients that are no browsers send no origin and may. "
        "On http and https, `*` allows no page.")
        .Reloads(),
    Text<&Listener::forwarded_from>("forwarded_from", "addresses and ranges, 192.0.2.0/24",
                                    "WebSocket and HTTP: proxies whose X-Forwarded-For names the "
                                    "client, for bans, rates and rules.",
                                    AreRanges)
        .Reloads(),
    Number<&Listener::max_message_bytes>(
        "max_message_bytes", Unit::kBytes, {1 << 10, 1 << 30},
        "Largest WebSocket message, which may hold many packets. Larger: closed with 1009.")
        .Reloads(),
};

// Reads `name=value` pairs joined by `&`.
std::optional<std::string> SetQuery(std::string_view query, ListenerDraft* draft) {
  std::map<const Field*, std::string_view> given;
  while (!query.empty()) {
    const std::string_view pair = TakeField(&query, '&');
    const size_t equals = pair.find('=');
    const Field* const field =
        FindField(std::span(kListenerFields).subspan(1), pair.substr(0, equals));
    if (equals == pair.npos || field == nullptr) {
      return "after '?': FIELD=TEXT joined by '&', with the fields of a listener: name, "
             "allow_anonymous, cert_file, ...";
    }
    if (given.emplace(field, pair).first->second != pair)
      return "one value of " + std::string(field->name) + "; it is given twice";
    if (auto refused = field->set(*field, pair.substr(equals + 1), static_cast<Listener*>(draft))) {
      return std::string(field->name) + ": " + *refused;
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<Address> ParseAddress(std::string_view text, std::optional<uint16_t> default_port) {
  const bool bracketed = !text.empty() && text.front() == '[';
  const size_t host_end = bracketed ? text.find(']') : text.rfind(':');
  if (bracketed && host_end == text.npos) return std::nullopt;
  const std::string host(bracketed ? text.substr(1, host_end - 1) : text.substr(0, host_end));
  std::string_view rest;
  if (bracketed) rest = text.substr(host_end + 1);
  if (!bracketed && host_end != text.npos) rest = text.substr(host_end);

  if (bracketed ? !IsIpv6(host) : !IsIpv4(host) && !IsHostName(host)) return std::nullopt;
  if (rest.empty()) {
    if (!default_port) return std::nullopt;
    return Address{host, *default_port};
  }
  const auto port = ParseDigits(rest.substr(1));
  if (rest.front() != ':' || !port || *port > UINT16_MAX) return std::nullopt;
  return Address{host, static_cast<uint16_t>(*port)};
}

std::string FormatAddress(const Address& address) {
  const bool ipv6 = address.host.find(':') != std::string::npos;
  const std::string host = ipv6 ? "[" + address.host + "]" : address.host;
  return host + ":" + std::to_string(address.port);
}

bool IsLoopback(std::string_view host) {
  if (host == "localhost") return true;
  const std::string text(host);
  in6_addr ipv6;
  if (inet_pton(AF_INET6, text.c_str(), &ipv6) == 1) return IN6_IS_ADDR_LOOPBACK(&ipv6);
  return IsIpv4(text) && text.starts_with("127.");
}

bool Listener::trusts_local() const {
  return allow_anonymous && IsLoopback(address.host);
}

std::string FormatUrl(const Listener& listener) {
  return std::string(kSchemes[static_cast<size_t>(listener.scheme)].prefix) +
         FormatAddress(listener.address);
}

std::optional<std::string> SetListenerUrl(std::string_view url, ListenerDraft* draft) {
  const auto row =
      std::find_if(std::begin(kSchemes), std::end(kSchemes),
                   [&](const SchemeRow& each) { return url.starts_with(each.prefix); });
  if (row == std::end(kSchemes)) return std::string(kUrlForm);
  url.remove_prefix(row->prefix.size());
  draft->scheme = row->scheme;
  const size_t question = url.find('?');
  if (question != url.npos) {
    if (auto refused = SetQuery(url.substr(question + 1), draft)) return refused;
  }
  const std::optional<Address> address = ParseAddress(url.substr(0, question), row->port);
  if (!address) return std::string(kUrlForm);
  draft->address = *address;
  return std::nullopt;
}

Listener FinishListener(const ListenerDraft& draft) {
  Listener listener = draft;
  if (listener.name.empty()) listener.name = FormatUrl(listener);
  listener.allow_anonymous = draft.anonymous.value_or(listener.authentication.empty() &&
                                                      IsLoopback(listener.address.host));
  listener.client_certificates = draft.certificates.value_or(UsualCertificates(listener));
  return listener;
}

constinit const RecordList kListeners = [] {
  RecordList list = ListOf<&Config::listeners>(kListenerFields, "a URL or a map of these");
  list.urls = true;
  list.add = [](Config* config, const std::function<void(void*)>& fill) {
    ListenerDraft draft;
    fill(static_cast<Listener*>(&draft));
    config->listeners.push_back(FinishListener(draft));
  };
  return list;
}();

}  // namespace skein::config

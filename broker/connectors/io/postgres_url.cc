#include "broker/connectors/io/postgres_url.h"

#include <arpa/inet.h>
#include <libpq-fe.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <memory>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/base/deleter.h"
#include "broker/base/system_authorities.h"

namespace skein::connectors {
namespace {

// libpq goes on without a file that does not exist.
constexpr const char* kNoSuchFile = "/nonexistent/none";
constexpr const char* kSslModes[] = {"disable", "allow",     "prefer",
                                     "require", "verify-ca", "verify-full"};

absl::Status WrongUrl(const std::string& why) {
  return absl::InvalidArgumentError("url: " + why);
}

bool IsOnThisMachine(const std::string& host) {
  in_addr v4{};
  in6_addr v6{};
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
  if (inet_pton(AF_INET6, host.c_str(), &v6) == 1) return IN6_IS_ADDR_LOOPBACK(&v6);
  return host == "localhost" || host.starts_with('/');
}

absl::StatusOr<PostgresSettings> ParsePostgresUrl(const Lines& urls) {
  const std::string url = urls.size() == 1 ? urls[0] : "";
  if (!url.starts_with("postgresql://") && !url.starts_with("postgres://"))
    return WrongUrl("allowed: one of postgresql://USER@HOST[:PORT][,HOST[:PORT]...]/DATABASE");
  // Else a part of the password would be taken for a host or a database, and shown in errors.
  const size_t at = url.rfind('@');
  if (at != url.npos && url.find_first_of("@/?", url.find("//") + 2) != at)
    return WrongUrl("write @ / ? in a user name or password as %40 %2F %3F, or use `password`");
  char* error = nullptr;
  const std::unique_ptr<PQconninfoOption, Deleter<PQconninfoOption, PQconninfoFree>> options(
      PQconninfoParse(url.c_str(), &error));
  const std::string why = error == nullptr ? "" : error;
  PQfreemem(error);
  if (options == nullptr)
    return WrongUrl("libpq refuses it: " + why.substr(0, why.find_first_of(":\"\n")));
  PostgresSettings settings;
  for (const PQconninfoOption* each = options.get(); each->keyword != nullptr; ++each) {
    if (each->val != nullptr && *each->val != '\0') settings[each->keyword] = each->val;
  }
  for (const char* own : {"hostaddr", "service", "replication", "client_encoding"}) {
    if (settings.contains(own)) return WrongUrl(absl::StrCat(own, " cannot be set"));
  }
  if (settings.contains("sslmode") && !absl::c_linear_search(kSslModes, settings["sslmode"]))
    return WrongUrl("sslmode: allowed: disable, allow, prefer, require, verify-ca or verify-full");
  return settings;
}

absl::Status AddFields(const Spec& spec, PostgresSettings* settings) {
  const struct {
    const char* field;
    const char* keyword;
    const std::string& value;
  } fields[] = {{"username", "user", spec.username},
                {"password", "password", spec.password},
                {"ca_file", "sslrootcert", spec.ca_file},
                {"cert_file", "sslcert", spec.cert_file},
                {"key_file", "sslkey", spec.key_file}};
  for (const auto& [field, keyword, value] : fields) {
    if (!value.empty() && !settings->emplace(keyword, value).second)
      return absl::InvalidArgumentError(absl::StrCat(field, ": url has it, too; remove one"));
  }
  if (!settings->contains("user")) return WrongUrl("it needs USER@, or the field username");
  if (!settings->contains("host")) return WrongUrl("it needs a host");
  return absl::OkStatus();
}

void AddDefaults(PostgresSettings* settings) {
  const bool local = IsOnThisMachine(settings->at("host")) && !settings->contains("sslrootcert");
  const std::string& mode =
      settings->emplace("sslmode", local ? "prefer" : "verify-full").first->second;
  if (mode.starts_with("verify") && !SystemCaFile().empty())
    settings->emplace("sslrootcert", SystemCaFile());
  for (const char* file : {"passfile", "sslrootcert", "sslcert", "sslkey", "sslcrl"})
    settings->emplace(file, kNoSuchFile);
  settings->emplace("gssencmode", "disable");  // the search for a ticket may block
  // A NAT or a load balancer drops an idle connection after a few minutes, and tells neither end.
  settings->emplace("keepalives_idle", "60");
  settings->emplace("keepalives_interval", "10");
  settings->emplace("keepalives_count", "3");
  settings->emplace("client_encoding", "UTF8");
  settings->emplace("application_name", "skeinmq");
}

}  // namespace

absl::StatusOr<std::vector<PostgresSettings>> PostgresServersOf(const Spec& spec) {
  absl::StatusOr<PostgresSettings> common = ParsePostgresUrl(spec.url);
  if (!common.ok()) return common.status();
  if (const absl::Status added = AddFields(spec, &*common); !added.ok()) return added;
  const std::vector<std::string> hosts = absl::StrSplit((*common)["host"], ',');
  const std::vector<std::string> ports = absl::StrSplit((*common)["port"], ',');
  if (ports.size() != 1 && ports.size() != hosts.size())
    return WrongUrl("it needs one port, or one for each host");
  std::vector<PostgresSettings> servers;
  for (size_t i = 0; i < hosts.size(); ++i) {
    const std::string& port = ports[i % ports.size()];
    uint32_t number = 5432;
    if (!port.empty() && (!absl::SimpleAtoi(port, &number) || number == 0 || number > UINT16_MAX))
      return WrongUrl("port: allowed: 1 to 65535");
    if (hosts[i].empty()) return WrongUrl("a host is empty");
    PostgresSettings& server = servers.emplace_back(*common);
    server["host"] = hosts[i];
    server["port"] = std::to_string(number);
    AddDefaults(&server);
  }
  return servers;
}

std::vector<std::string> PostgresUrlWarnings(const Spec& spec) {
  PostgresSettings settings = ParsePostgresUrl(spec.url).value_or(PostgresSettings());
  if (settings["sslmode"] != "verify-ca" || settings.contains("sslrootcert") ||
      !spec.ca_file.empty())
    return {};
  return {
      "url: sslmode=verify-ca without ca_file accepts any public certificate of any host; set "
      "ca_file to the CA of the database, or use sslmode=verify-full"};
}

void RemoveLibpqVariables() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (text.starts_with("PG")) names.emplace_back(text.substr(0, text.find('=')));
  }
  for (const std::string& name : names)
    unsetenv(name.c_str());
}

}  // namespace skein::connectors

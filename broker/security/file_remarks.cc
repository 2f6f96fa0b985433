#include "broker/security/file_remarks.h"

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/base/read_file.h"
#include "broker/connectors/io/workers.h"

namespace skein::security {
namespace {

void ReviewSecrets(const config::Config& config, Remarks* remarks) {
  const auto read = [&](const std::string& file) { return ReadLine(file, remarks); };
  read(config.cluster_etcd_password_file).IgnoreError();
  for (const config::Authenticator& each : config.authentication)
    read(each.secret_file).IgnoreError();
  const auto read_named = [&](const std::string& name) {
    return read(config.secrets_dir + "/" + name);
  };
  for (connectors::Spec spec : config.connectors) {
    if (!connectors::ResolveSecrets(read_named, &spec).ok()) continue;
    for (const std::string& warning : connectors::SpecWarnings(spec))
      remarks->Warn("connector '" + spec.name + "'", warning);
  }
}

// Release 8d1647b skipped these blocks, so they change who is trusted.
void ReviewAuthorities(const std::string& file, bool of_clients, Remarks* remarks) {
  const std::string text = ReadText(file).value_or("");
  std::string_view rest = text;
  for (size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = TakeLine(&rest);
    if (!WithoutBlanks(line).starts_with("-----BEGIN ")) continue;
    if (!line.starts_with('-')) {
      remarks->Note(absl::StrCat(file, ":", number), "this block counts, although it is indented");
    } else if (of_clients && line.starts_with("-----BEGIN TRUSTED")) {
      remarks->Note(absl::StrCat(file, ":", number), "this TRUSTED CERTIFICATE is an authority");
    }
  }
}

}  // namespace

Remarks RemarksOnFiles(const config::Config& config) {
  Remarks remarks;
  ReviewSecrets(config, &remarks);
  std::set<std::string> of_clients = {config.admin_tls_client_ca_file, config.cluster_ca_file};
  for (const config::Listener& listener : config.listeners)
    of_clients.insert({listener.client_ca_file, listener.crl_file});
  std::set<std::string> all = of_clients;
  all.insert(config.cluster_etcd_ca_file);
  for (const config::Authenticator& each : config.authentication)
    all.insert(each.ca_file);
  for (const connectors::Spec& each : config.connectors)
    all.insert(each.ca_file);
  for (const std::string& file : all)
    ReviewAuthorities(file, of_clients.contains(file), &remarks);
  return remarks;
}

}  // namespace skein::security

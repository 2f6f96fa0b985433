#include "broker/server/definitions/prepare.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/mask_url.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/connectors/io/kafka_client.h"
#include "broker/connectors/io/workers.h"
#include "broker/server/config/checks.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/formats.h"

namespace skein::definitions {
namespace {

std::string ShownTargetOf(const connectors::Spec& spec) {
  if (spec.type == connectors::Type::kRepublish) return absl::StrJoin(spec.publish_to, ",");
  return absl::StrJoin(
      spec.url.empty() ? spec.brokers : spec.url, ",",
      [](std::string* out, const std::string& url) { *out += MaskUrlAndPath(url); });
}

absl::StatusOr<PemTexts> ReadSecretsAndFiles(const std::string& secrets_dir,
                                             connectors::Spec* spec) {
  RETURN_IF_ERROR(connectors::ResolveSecrets(connectors::SecretsIn(secrets_dir), spec));
  if (spec->cert_file.empty() != spec->key_file.empty())
    return absl::InvalidArgumentError("cert_file and key_file go together");
  return net::ReadPemFiles(connectors::PemFilesOf(*spec));
}

}  // namespace

absl::StatusOr<PreparedConnector> PrepareConnector(connectors::Spec spec,
                                                   const std::string& secrets_dir) {
  const std::string target = ShownTargetOf(spec);
  ASSIGN_OR_RETURN(const PemTexts pem, ReadSecretsAndFiles(secrets_dir, &spec));
  RETURN_IF_ERROR(connectors::CheckSpec(spec));
  for (const std::string* file : {&spec.ca_file, &spec.cert_file, &spec.key_file})
    spec.certificates += std::hash<std::string>()(ReadFile(*file).value_or(""));
  return PreparedConnector{std::move(spec), target, pem.expiry};
}

absl::StatusOr<std::vector<PreparedConnector>> PrepareConnectors(const config::Config& config,
                                                                 const std::string& config_file,
                                                                 const config::Origins& origins) {
  RETURN_IF_ERROR(config::ValidateChecks(config, config_file, origins));
  RETURN_IF_ERROR(config::ValidateFormats(config, config_file, origins));
  const auto refuse = [&](const char* kind, size_t index, const std::string& name,
                          const absl::Status& why) {
    const std::string record = absl::StrCat(kind, "s[", index, "]");
    return absl::InvalidArgumentError(
        absl::StrCat(config::PlaceOfRecord(config, config_file, origins, record), ": ", kind, " '",
                     name, "': ", why.message()));
  };
  for (size_t i = 0; i < config.targets.size(); ++i) {
    connectors::Spec target = config.targets[i];
    const absl::Status read = ReadSecretsAndFiles(config.secrets_dir, &target).status();
    if (!read.ok()) return refuse("target", i, target.name, read);
  }
  std::vector<PreparedConnector> prepared;
  std::set<std::string> names;
  for (const connectors::Spec& spec : config.connectors) {
    absl::StatusOr<PreparedConnector> one = PrepareConnector(spec, config.secrets_dir);
    if (!names.insert(spec.name).second)
      one = absl::InvalidArgumentError("the name is given twice");
    if (names.size() > kMaxConnectors)
      one = absl::InvalidArgumentError(absl::StrCat("allowed: ", kMaxConnectors, " connectors"));
    if (!one.ok()) return refuse("connector", prepared.size(), spec.name, one.status());
    prepared.push_back(*std::move(one));
  }
  return prepared;
}

std::vector<std::string> FilesOfConnector(connectors::Spec spec, const std::string& secrets_dir) {
  std::vector<std::string> files = {spec.ca_file, spec.cert_file, spec.key_file};
  const auto note = [&](const std::string& name) {
    return files.emplace_back(secrets_dir + "/" + name);
  };
  connectors::ResolveSecrets(note, &spec).IgnoreError();
  return files;
}

}  // namespace skein::definitions

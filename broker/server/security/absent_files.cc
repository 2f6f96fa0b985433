#include "broker/server/security/absent_files.h"

#include <algorithm>
#include <filesystem>
#include <initializer_list>
#include <set>
#include <system_error>
#include <utility>

#include "broker/server/logins/external_logins.h"

namespace skein::security {
namespace {

class AbsentFiles {
 public:
  explicit AbsentFiles(std::string secrets_dir) : secrets_dir_(std::move(secrets_dir)) {}

  bool AnyOf(const std::vector<std::string>& files) {
    return std::ranges::count_if(files, [this](const std::string& file) {
             std::error_code error;
             if (file.empty() || std::filesystem::exists(file, error) || error) return false;
             found_.insert(file);
             return true;
           }) > 0;
  }
  // The files go together.
  void Clear(std::initializer_list<std::string*> files) {
    if (std::ranges::count_if(files, [this](std::string* file) { return AnyOf({*file}); }) == 0)
      return;
    for (std::string* const file : files)
      file->clear();
  }
  // A secret without secrets_dir is a mistake, and not absent.
  bool LacksSecretOf(const std::string& text) {
    std::vector<std::string> files;
    connectors::Spec spec;
    spec.password = text;
    const auto note = [&](const std::string& name) {
      return files.emplace_back(secrets_dir_ + "/" + name);
    };
    return !secrets_dir_.empty() && connectors::ResolveSecrets(note, &spec).ok() && AnyOf(files);
  }

  std::vector<std::string> found() const { return {found_.begin(), found_.end()}; }

 private:
  const std::string secrets_dir_;
  std::set<std::string> found_;
};

void RemoveFromConnector(AbsentFiles* absent, connectors::Spec* spec) {
  const auto lacks = [absent](const std::string& text) { return absent->LacksSecretOf(text); };
  absent->Clear({&spec->ca_file});
  absent->Clear({&spec->cert_file, &spec->key_file});
  for (std::string* const text : {&spec->username, &spec->password}) {
    if (lacks(*text)) *text = "absent";
  }
  std::erase_if(spec->headers, lacks);
  std::erase_if(spec->signing_secret, lacks);
  // Kafka's settings need each other, and some name files.
  const auto lacks_for_kafka = [&](const std::string& line) {
    const std::string value = connectors::SplitLine(line).second;
    return lacks(value) || (value.starts_with('/') && absent->AnyOf({value}));
  };
  if (std::ranges::any_of(spec->properties, lacks_for_kafka)) spec->properties.clear();
  if (std::ranges::none_of(spec->url, lacks)) return;
  const bool is_bridge = spec->type == connectors::Type::kMqtt;
  spec->url = {spec->type == connectors::Type::kPostgres ? "postgresql://absent.invalid/absent"
               : is_bridge                               ? "mqtts://absent.invalid"
                                                         : "https://absent.invalid/"};
}

}  // namespace

std::vector<std::string> FilesOfAuthenticator(config::Authenticator authenticator,
                                              const std::string& secrets_dir) {
  std::vector<std::string> files = {
      authenticator.file,        authenticator.jwks_file,   authenticator.public_key_file,
      authenticator.secret_file, authenticator.ca_file,     authenticator.cert_file,
      authenticator.key_file,    authenticator.headers_file};
  const auto note = [&](const std::string& name) {
    return files.emplace_back(secrets_dir + "/" + name);
  };
  if (!secrets_dir.empty()) logins::ResolveSecrets(note, &authenticator).IgnoreError();
  return files;
}

std::vector<std::string> FilesOfListener(const config::Listener& listener) {
  std::vector<std::string> files = {listener.key_password_file, listener.client_ca_file,
                                    listener.crl_file, listener.psk_file,
                                    listener.authorization_file};
  files.insert(files.end(), listener.cert_files.begin(), listener.cert_files.end());
  files.insert(files.end(), listener.key_files.begin(), listener.key_files.end());
  return files;
}

std::vector<std::string> RemoveAbsentFiles(config::Config* config) {
  AbsentFiles absent(config->secrets_dir);
  std::erase_if(config->listeners, [&absent](const config::Listener& listener) {
    return absent.AnyOf(FilesOfListener(listener));
  });
  std::erase_if(config->authentication, [&](const config::Authenticator& each) {
    if (!absent.AnyOf(FilesOfAuthenticator(each, config->secrets_dir))) return false;
    for (config::Listener& listener : config->listeners)
      std::erase(listener.authentication, each.name);
    return true;
  });
  std::erase_if(config->admin_tokens,
                [&absent](const config::AdminToken& token) { return absent.AnyOf({token.file}); });
  for (std::string* const file : {&config->admin_token_file, &config->authorization_file,
                                  &config->initial_users_file, &config->oidc_ca_file})
    absent.Clear({file});
  absent.Clear({&config->admin_tls_cert_file, &config->admin_tls_key_file,
                &config->admin_tls_client_ca_file});
  for (std::vector<connectors::Spec>* const specs : {&config->targets, &config->connectors}) {
    for (connectors::Spec& spec : *specs)
      RemoveFromConnector(&absent, &spec);
  }
  return absent.found();
}

}  // namespace skein::security

#include "cmd/skeinmqd/admin_door.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/tenants/deletions.h"
#include "broker/admin/dashboard/dashboard.h"
#include "broker/admin/sign_in/token.h"
#include "broker/server/config/listener_url.h"
#include "broker/server/config/tenancy.h"

namespace skein {
namespace {

admin::GateOptions GateOf(const config::Config& config,
                          std::shared_ptr<auth::KeySource> oidc_keys = nullptr) {
  const auto role = [](config::AdminRole from) {
    constexpr admin::Role kRoles[] = {admin::Role::kRead, admin::Role::kOperate,
                                      admin::Role::kAdmin};
    return kRoles[static_cast<size_t>(from)];
  };
  admin::GateOptions gate;
  if (!config.admin_token_file.empty())
    gate.tokens.push_back({"admin.token_file", admin::Role::kAdmin, config.admin_token_file});
  for (const config::AdminToken& token : config.admin_tokens) {
    const bool only_users = (token.users && !token.role_given) || !token.tenant.empty();
    gate.tokens.push_back({token.name, only_users ? admin::Role::kOpen : role(token.role),
                           token.file, token.users, token.tenant});
  }
  for (const auto& [name, its] : config.admin_client_roles)
    gate.certificates[name] = role(its);
  if (config.admin_listen) gate.listen_host = config.admin_listen->host;
  if (config.oidc_issuer.empty()) return gate;
  admin::OidcOptions oidc{config.oidc_issuer, config.oidc_audience,   config.oidc_client_id,
                          config.oidc_scope,  config.oidc_name_claim, config.oidc_roles_claim};
  for (const auto& [value, its] : config.oidc_roles)
    oidc.roles[value] = role(its);
  for (const config::Authenticator& each : config.authentication) {
    if (!each.audience.empty()) oidc.device_audiences.push_back(each.audience);
  }
  gate.oidc = std::make_shared<const admin::Oidc>(std::move(oidc), std::move(oidc_keys));
  return gate;
}

absl::StatusOr<std::shared_ptr<const net::TlsContext>> TlsOf(const config::Config& config) {
  if (config.admin_tls_cert_file.empty()) return nullptr;
  net::TlsOptions options;
  options.certificates = {{config.admin_tls_cert_file, config.admin_tls_key_file, ""}};
  options.client_ca_file = config.admin_tls_client_ca_file;
  // Probes have no certificate, and tokens are an answer, too: who needs one is told by 401.
  if (!options.client_ca_file.empty())
    options.client_certificates = net::TlsOptions::ClientCertificates::kOptional;
  options.alpn = "http/1.1";
  options.resumption = false;  // a certificate is looked at each time: it may have ended
  auto loaded = net::TlsContext::Load(options, nullptr);
  if (loaded.ok()) return std::move(*loaded);
  return absl::InvalidArgumentError(
      absl::StrCat("admin.tls: ", std::string(loaded.status().message())));
}

ops::Map<uint64_t> CountCheckFailures(const absl::StatusOr<shard::Broker*>& broker) {
  ops::Map<uint64_t> counts;
  for (const rules::Check& check : broker.ok() ? (*broker)->checks() : rules::Checks())
    counts[check.name] = check.failures->load();
  return counts;
}

}  // namespace

absl::Status CheckAdminFiles(const config::Config& config) {
  for (const admin::GateToken& each : GateOf(config).tokens) {
    const absl::StatusOr<std::string> token = admin::ReadToken(each.file);
    if (token.ok()) continue;
    const bool single = each.file == config.admin_token_file;
    return absl::InvalidArgumentError(
        absl::StrCat(single ? "admin.token_file" : absl::StrCat("admin.tokens '", each.name, "'"),
                     ": ", std::string(token.status().message())));
  }
  return TlsOf(config).status();
}

AdminDoor::AdminDoor(const config::Config& config, connectors::Control* connectors,
                     const definitions::Keeper* definitions, security::Security* security,
                     Logger* log)
    : config_(config),
      security_(*security),
      log_(log),
      node_(config, connectors),
      clients_(&node_),
      messages_(&node_),
      settings_(config, &board_, log),
      traces_(&node_),
      queues_(&node_),
      stored_(&node_),
      metrics_(config),
      merged_(std::make_shared<const config::Config>(config)),
      rebalancer_({{config.cluster_drain_rate, config.cluster_move_wait_ms},
                   config.cluster_rebalance == config::Rebalance::kAuto,
                   &node_,
                   &node_,
                   log,
                   std::bind_front(&AdminNode::CloseSockets, &node_)}),
      api_({GateOf(config),
            &node_,
            &clients_,
            &messages_,
            &settings_,
            &traces_,
            &node_,
            log,
            static_cast<admin::MetricsAccess>(config.metrics),
            [this] { return metrics_.Text(); },
            connectors,
            security->users(),
            !config.data_dir.empty(),
            &security->external_logins(),
            [this](const std::string& tenant) {
              auto purged = clients_.Purge(tenant);
              traces_.ForgetClients(tenants::IdPrefixOf(tenant));
              return purged;
            },
            &rebalancer_,
            &queues_,
            [this, security] { return MetricsWithoutTenants(*security->users()); },
            definitions,
            [this](const std::string& tenant) {
              return config::WarningsOfRemains(*merged_.Get(), tenant);
            },
            &stored_,
            [this] { return CountCheckFailures(node_.broker()); }}),
      dashboard_(admin::DashboardFiles()),
      server_([this](const admin::Request& head) -> admin::Verdict {
        const std::shared_ptr<const admin::Oidc> oidc = api_.gate().oidc();
        const auto origins = oidc == nullptr ? admin::StaticFiles::Origins() : oidc->Origins();
        if (auto file = dashboard_.Answer(head, origins)) return {std::move(file)};
        return api_.Judge(head);
      }) {
  metrics_.SetAdmin(&server_);
  server_.SetProxies(*ParseRanges(config.admin_forwarded_from));
  server_.SetBasePath(config.admin_base_path);
}

absl::Status AdminDoor::LoadTls() {
  if (!config_.admin_listen) return absl::OkStatus();
  auto loaded = TlsOf(config_);
  if (!loaded.ok()) return loaded.status();
  if (*loaded != nullptr)
    security::AddExpiry((*loaded)->expiry(), "admin.tls.", &expiries_, "client_ca_file");
  server_.SetTls(*std::move(loaded));
  return absl::OkStatus();
}

void AdminDoor::SetOperators(const config::Config& config) {
  api_.gate().Replace(GateOf(config, security_.operator_keys()));
}

void AdminDoor::SetMerged(const config::Config& merged) {
  merged_.Set(std::make_shared<const config::Config>(merged));
}

std::string AdminDoor::MetricsWithoutTenants(users::Directory& users) {
  const auto is_tenant = [&users](std::string_view name) {
    return users.tenants().Find(name).has_value() ||
           tenants::DeletionOf(name, users.catalog().table()) != 0;
  };
  return metrics::TextWithoutTenants(metrics_.Collect(),
                                     config::LabelsOfTenants(*merged_.Get(), is_tenant));
}

absl::Status AdminDoor::Open() {
  if (!config_.admin_listen) return absl::OkStatus();
  if (absl::Status status = CheckAdminFiles(config_); !status.ok()) return status;
  if (absl::Status status = LoadTls(); !status.ok()) return status;
  SetOperators(config_);
  config::Address address = *config_.admin_listen;
  // [::] is every address of both families.
  const absl::StatusOr<uint16_t> port =
      server_.Listen({address.host == "::" ? "" : address.host, address.port});
  if (!port.ok()) {
    return absl::UnavailableError(
        absl::StrCat("admin.listen: ", std::string(port.status().message()),
                     "; --admin-listen takes another address, or '' for none"));
  }
  address.port = *port;
  log_->Log(LogLevel::kInfo, "admin.ready", {{"address", config::FormatAddress(address)}});
  return absl::OkStatus();
}

}  // namespace skein

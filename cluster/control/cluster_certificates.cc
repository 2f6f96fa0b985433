#include "cluster/control/cluster_certificates.h"

#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/time_text.h"

namespace skein::cluster {
namespace {

constexpr TimeMs kJoiningLookMs = 1'000;

net::PemFiles NodeFilesOf(const config::Config& config) {
  return {config.cluster_ca_file, config.cluster_cert_file, config.cluster_key_file};
}

net::PemFiles EtcdFilesOf(const config::Config& config) {
  if (config.cluster_etcd.empty()) return {};
  return {config.cluster_etcd_ca_file, config.cluster_etcd_cert_file, config.cluster_etcd_key_file};
}

absl::Status InCluster(const absl::Status& status) {
  return status.ok() ? status
                     : absl::Status(status.code(), absl::StrCat("cluster: ", status.message()));
}

}  // namespace

absl::Status ClusterCertificates::Check(const config::Config& config) {
  const auto is_here = [](const std::string& file) {
    return file.empty() || access(file.c_str(), R_OK) == 0;
  };
  absl::Status status;
  for (const net::PemFiles& files : {NodeFilesOf(config), EtcdFilesOf(config)}) {
    if (is_here(files.ca) && is_here(files.cert) && is_here(files.key))
      status.Update(net::ReadPemFiles(files).status());
  }
  return InCluster(status);
}

absl::Status ClusterCertificates::Read(const config::Config& config) {
  auto nodes = Credentials::Read(NodeFilesOf(config), config.node_id);
  if (!nodes.ok()) return InCluster(nodes.status());
  auto etcd = Credentials::Read(EtcdFilesOf(config), "");
  if (!etcd.ok()) return InCluster(etcd.status());
  nodes_ = *std::move(nodes);
  etcd_ = *std::move(etcd);
  return absl::OkStatus();
}

std::vector<absl::Status> ClusterCertificates::Renew() {
  std::vector<absl::Status> results = {RenewOne("nodes", &nodes_), RenewOne("etcd", &etcd_)};
  if (results.front() == results.back()) results.pop_back();  // they may share their files
  return results;
}

absl::Status ClusterCertificates::RenewOne(const char* towards, Credentials* credentials) {
  const absl::StatusOr<bool> changed = credentials->Renew();
  if (!changed.value_or(false)) return InCluster(changed.status());
  const std::optional<int64_t> until = credentials->current()->pem.expiry.certificate;
  log_->Log(LogLevel::kInfo, "cluster.certificates_renewed",
            {{"towards", towards}, {"until", until ? TimeText(*until * 1'000) : ""}});
  return absl::OkStatus();
}

void ClusterCertificates::RenewWhileJoining() {
  if (clock_.Now() - looked_at_ < kJoiningLookMs) return;
  looked_at_ = clock_.Now();
  Renew();  // the first reload reports a mistake
}

security::Expiries ClusterCertificates::expiries() const {
  security::Expiries all;
  security::AddExpiry(nodes_.current()->pem.expiry, "cluster.", &all);
  security::AddExpiry(etcd_.current()->pem.expiry, "cluster.etcd_", &all);
  return all;
}

}  // namespace skein::cluster

#include "cluster/link/credentials.h"

#include <utility>

#include "broker/base/mutex.h"
#include "broker/base/status.h"

namespace skein::cluster {

struct Credentials::State {
  net::PemFiles files;
  std::string node;
  Guarded<std::shared_ptr<const Set>> current{std::make_shared<const Set>()};
};

Credentials::Credentials() : state_(std::make_shared<State>()) {}

absl::StatusOr<Credentials> Credentials::Read(net::PemFiles files, std::string node) {
  ASSIGN_OR_RETURN(PemTexts pem, net::ReadPemFiles(files));
  Credentials made;
  made.state_->files = std::move(files);
  made.state_->node = std::move(node);
  RETURN_IF_ERROR(made.Install(std::move(pem)));
  return made;
}

std::shared_ptr<const Credentials::Set> Credentials::current() const {
  return state_->current.Get();
}

absl::StatusOr<bool> Credentials::Renew() {
  ASSIGN_OR_RETURN(PemTexts pem, net::ReadPemFiles(state_->files));
  const std::shared_ptr<const Set> old = current();
  if (pem == old->pem) return false;
  RETURN_IF_ERROR(net::CheckRenewal(state_->files, old->pem, pem, state_->node));
  RETURN_IF_ERROR(Install(std::move(pem)));
  return true;
}

absl::Status Credentials::Install(PemTexts pem) {
  Set set{std::move(pem), nullptr};
  if (!state_->node.empty() && !set.pem.cert.empty()) {
    // This reads the files once more. If they change in between, the next Renew() sees it.
    net::TlsOptions tls;
    tls.certificates = {{state_->files.cert, state_->files.key, {}}};
    tls.client_certificates = net::TlsOptions::ClientCertificates::kRequired;
    tls.client_ca_file = state_->files.ca;
    tls.only_tls13 = true;
    tls.resumption = false;
    ASSIGN_OR_RETURN(set.mail, net::TlsContext::Load(tls, nullptr));
  }
  state_->current.Set(std::make_shared<const Set>(std::move(set)));
  return absl::OkStatus();
}

}  // namespace skein::cluster

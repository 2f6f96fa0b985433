// The certificates of a node towards other nodes and towards etcd.
//
// Purpose: reads the files that cluster.* names, and again at each reload. Owner: Clustering.
// Thread: main. Errors: "cluster: FILE: what is wrong".
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "broker/base/log.h"
#include "broker/net/clock.h"
#include "broker/server/config/config.h"
#include "broker/server/security/expiries.h"
#include "cluster/link/credentials.h"

namespace skein::cluster {

class ClusterCertificates {
 public:
  // For --check-config. Files that are not readable are skipped, because the check may run on
  // another machine than the node.
  static absl::Status Check(const config::Config& config);

  explicit ClusterCertificates(Logger* log) : log_(log) {}

  absl::Status Read(const config::Config& config);
  // Rereads the certificates for nodes and for etcd, and returns the results; equal results are
  // merged. After an error the old certificates stay.
  std::vector<absl::Status> Renew();
  // Rereads the files at most once a second. A node that waits for etcd does not handle reloads
  // yet, and new certificates may be what it needs to join.
  void RenewWhileJoining();

  const Credentials& nodes() const { return nodes_; }
  const Credentials& etcd() const { return etcd_; }
  security::Expiries expiries() const;

 private:
  absl::Status RenewOne(const char* towards, Credentials* credentials);

  Logger* const log_;
  Credentials nodes_;
  Credentials etcd_;
  const net::Clock clock_;
  TimeMs looked_at_ = clock_.Now();
};

}  // namespace skein::cluster

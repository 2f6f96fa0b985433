// What a node trusts and shows on its connections to other nodes, or to etcd.
//
// Purpose: the certificate, key and authorities in force, which are renewed while the node runs. A
// new connection uses current(); existing connections keep the set that they started with. Copies
// of this object share one state. Thread: any; Renew() on one at a time. Errors: INVALID_ARGUMENT,
// "FILE: what is wrong".
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "broker/net/pem_files.h"
#include "broker/net/tls_context.h"

namespace skein::cluster {

class Credentials {
 public:
  struct Set {
    PemTexts pem;                                 // for gRPC
    std::shared_ptr<const net::TlsContext> mail;  // between nodes; null: plain TCP
  };

  // Empty credentials: no certificate, key or authorities.
  Credentials();
  // node: the id that peers look for in the certificate; empty for the credentials towards etcd.
  static absl::StatusOr<Credentials> Read(net::PemFiles files, std::string node);

  // Never null; another object after each renewal.
  std::shared_ptr<const Set> current() const;
  bool has_certificate() const { return !current()->pem.cert.empty(); }

  // Reads the files again. True: they have changed. After an error the old set stays.
  absl::StatusOr<bool> Renew();

 private:
  struct State;
  absl::Status Install(PemTexts pem);

  std::shared_ptr<State> state_;
};

}  // namespace skein::cluster

// When the certificates that a node uses expire.
//
// Purpose: what the expiry metric shows. Thread: values.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "broker/base/pem_texts.h"

namespace skein::security {

// Seconds since 1970, by the key that names the file. A listener's own certificates are under the
// listener's name.
using Expiries = std::map<std::string, int64_t>;

// prefix: what the keys of these files begin with, "cluster.etcd_".
inline void AddExpiry(const TlsExpiry& expiry, const std::string& prefix, Expiries* all,
                      const char* authorities_key = "ca_file") {
  if (expiry.certificate) (*all)[prefix + "cert_file"] = *expiry.certificate;
  if (expiry.authorities) (*all)[prefix + authorities_key] = *expiry.authorities;
  if (expiry.revocation_lists) (*all)[prefix + "crl_file"] = *expiry.revocation_lists;
}

}  // namespace skein::security

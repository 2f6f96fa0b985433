// WillLogin as it is stored.
#pragma once

#include <memory>

#include "broker/base/will_login.h"
#include "skein/storage/v1/record.pb.h"

namespace skein::storage {

inline void EncodeWillLogin(const WillLogin& login, v1::Will* will) {
  v1::WillLogin& out = *will->mutable_login();
  out.set_listener(login.listener);
  out.set_proof(login.proof);
  out.set_node(login.node);
  out.set_anchor(login.anchor);
  out.mutable_revocation_ids()->Add(login.revocation_ids.begin(), login.revocation_ids.end());
}

// Returns null if the will has none.
inline std::shared_ptr<const WillLogin> DecodeWillLogin(const v1::Will& will) {
  if (!will.has_login()) return nullptr;
  const v1::WillLogin& in = will.login();
  return std::make_shared<const WillLogin>(
      WillLogin{in.listener(),
                in.proof(),
                in.node(),
                in.anchor(),
                {in.revocation_ids().begin(), in.revocation_ids().end()}});
}

}  // namespace skein::storage

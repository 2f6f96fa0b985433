// session::LastSeen as it is in records and session rows. Thread: pure.
#pragma once

#include "broker/session/last_seen.h"
#include "skein/storage/v1/record.pb.h"

namespace skein::storage {

inline void EncodeLastSeen(const session::LastSeen& seen, v1::LastSeen* out) {
  out->set_connected_at_ms(seen.connected_at);
  out->set_at_ms(seen.at);
  out->set_disconnected_at_ms(seen.disconnected_at);
  if (seen.node != session::LastSeen::kUnknownNode) out->set_node(seen.node);
  out->set_address(seen.address);
  out->set_listener(seen.listener);
  out->set_reason(seen.reason);
  out->set_detail(seen.detail);
}

inline session::PackedLastSeen DecodeLastSeen(const v1::LastSeen& in) {
  return session::PackedLastSeen(
      session::PackedLastSeen::View{in.connected_at_ms(),
                                    in.at_ms(),
                                    in.disconnected_at_ms(),
                                    in.has_node() ? in.node() : session::LastSeen::kUnknownNode,
                                    {in.address(), in.listener(), in.reason(), in.detail()}});
}

}  // namespace skein::storage

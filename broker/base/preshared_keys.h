// The pre-shared keys of a TLS listener.
//
// Purpose: what the handshake and the authenticator of type psk share. The keys stay in this
// process: they enter no record, frame or log line. Thread: immutable once read, any thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

namespace skein {

// The bytes of each key, by its identity. Neither is empty.
using PresharedKeys = std::map<std::string, std::string, std::less<>>;
using PresharedKeysPtr = std::shared_ptr<const PresharedKeys>;

}  // namespace skein

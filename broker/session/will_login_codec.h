// WillLogin as it is stored and sent: the message skein.entries.v1.WillLogin.
#pragma once

#include <string>

#include "broker/base/will_login.h"

namespace skein::session {

std::string EncodeWillLogin(const WillLogin& login);
// Returns null if `bytes` is empty or damaged.
WillLoginPtr DecodeWillLogin(const std::string& bytes);

}  // namespace skein::session

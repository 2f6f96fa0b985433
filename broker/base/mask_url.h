// URLs as logs and operators see them.
//
// Purpose: user names, passwords and keys in a URL are shown to nobody. Thread: pure.
#pragma once

#include <string>
#include <string_view>

namespace skein {

// "https://user:password@host/path?key=secret" -> "https://***@host/path?***". Rather too much is
// masked than too little: all up to the last '@', and all after '?' or '#'.
std::string MaskUrl(std::string_view url);

// The same, and of an HTTP URL the path: "https://host/***". Many services have their secret there.
std::string MaskUrlAndPath(std::string_view url);

}  // namespace skein

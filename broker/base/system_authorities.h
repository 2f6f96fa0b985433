// Where the system keeps the certificate authorities that it trusts.
//
// Purpose: OpenSSL and libcurl know only the paths of the distribution that built them, and the
// archive (deploy/archive.sh) ships Debian's builds to other systems. Thread: any. Each call looks
// anew.
#pragma once

#include <string>

namespace skein {

// The system's PEM bundle; empty if it has none.
std::string SystemCaFile();

// Like SystemCaFile(), but empty if OpenSSL finds authorities by itself: its default bundle exists,
// or SSL_CERT_FILE or SSL_CERT_DIR is set.
std::string SystemCaFileUnknownToOpenSsl();

}  // namespace skein

// Certificates for a request of libcurl, from memory.
//
// Purpose: what the two users of libcurl share. For .cc files only. Thread: that of the handle.
#pragma once

#include <curl/curl.h>

#include <string>

#include "broker/base/pem_texts.h"
#include "broker/base/system_authorities.h"

namespace skein {

// libcurl knows only the path of the distribution that built it.
inline void UseSystemAuthorities(CURL* curl) {
  const std::string bundle = SystemCaFile();
  if (!bundle.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, bundle.c_str());
}

// `texts` outlive the request. If texts.ca is set, it replaces the system's certificate
// authorities.
inline void UsePemTexts(const PemTexts& texts, CURL* curl) {
  const auto set = [curl](CURLoption option, const std::string& text) {
    curl_blob blob{const_cast<char*>(text.data()), text.size(), CURL_BLOB_NOCOPY};
    if (!text.empty()) curl_easy_setopt(curl, option, &blob);
  };
  set(CURLOPT_CAINFO_BLOB, texts.ca);
  set(CURLOPT_SSLCERT_BLOB, texts.cert);
  set(CURLOPT_SSLKEY_BLOB, texts.key);
  if (texts.ca.empty()) return UseSystemAuthorities(curl);
  curl_easy_setopt(curl, CURLOPT_CAINFO, nullptr);
  curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
}

}  // namespace skein

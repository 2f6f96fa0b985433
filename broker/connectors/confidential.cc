#include "broker/connectors/confidential.h"

#include <algorithm>
#include <vector>

#include "broker/base/base64.h"

namespace skein::connectors {
namespace {

constexpr size_t kTellingBytes = 8;

std::vector<std::string> ConfidentialTextsOf(const Spec& spec) {
  std::vector<std::string> texts;
  for (const std::string& header : spec.headers)
    texts.push_back(SplitLine(header).second);
  for (const std::string& url : spec.url) {
    const size_t host = std::min(url.find("//"), url.size() - 2) + 2;
    const size_t path = std::min(url.find_first_of("/?", host), url.size());
    texts.push_back(url.substr(path));
    if (const size_t at = url.rfind('@', path); at != std::string::npos && at > host) {
      const std::string login = url.substr(host, at - host);
      texts.insert(texts.end(), {login, login.substr(login.find(':') + 1), Base64(login)});
    }
  }
  // Very short texts, such as the path "/" or a header value "1", are not treated as secrets.
  std::erase_if(texts, [](const std::string& text) { return text.size() < kTellingBytes / 2; });
  texts.insert(texts.end(), spec.secrets.begin(), spec.secrets.end());
  return texts;
}

}  // namespace

std::string WithoutSecrets(std::string_view answer, size_t most, const Spec& spec) {
  const std::vector<std::string> texts = ConfidentialTextsOf(spec);
  std::string shown;
  size_t hidden_until = 0;
  for (size_t at = 0; at < std::min(most, answer.size()); ++at) {
    for (const std::string& text : texts) {
      const size_t length = std::min(text.size(), kTellingBytes);
      if (at + length <= answer.size() && text.find(answer.substr(at, length)) != std::string::npos)
        hidden_until = std::max(hidden_until, at + length);
    }
    if (at >= hidden_until) {
      shown += answer[at];
    } else if (!shown.ends_with("***")) {
      shown += "***";
    }
  }
  return shown;
}

}  // namespace skein::connectors

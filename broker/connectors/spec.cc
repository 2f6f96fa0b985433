#include "broker/connectors/spec.h"

namespace skein::connectors {
namespace {

absl::Status Resolve(const ReadSecret& read, std::string* text) {
  constexpr std::string_view kOpen = "${secret:";
  for (size_t at = text->find(kOpen); at != text->npos; at = text->find(kOpen, at)) {
    const size_t end = text->find('}', at);
    const std::string name = text->substr(at + kOpen.size(), end - at - kOpen.size());
    if (end == text->npos || name.empty() || name[0] == '.' || name.find('/') != name.npos)
      return absl::InvalidArgumentError("${secret:NAME} needs the name of a file in secrets_dir");
    const absl::StatusOr<std::string> secret = read(name);
    if (!secret.ok()) return secret.status();
    text->replace(at, end + 1 - at, *secret);
    at += secret->size();
  }
  return absl::OkStatus();
}

}  // namespace

std::pair<std::string, std::string> SplitLine(std::string_view line) {
  const size_t colon = line.find(": ");
  if (colon == line.npos) return {};
  return {std::string(line.substr(0, colon)), std::string(line.substr(colon + 2))};
}

absl::Status ResolveSecrets(const ReadSecret& read, Spec* spec) {
  absl::Status status = Resolve(read, &spec->username);
  status.Update(Resolve(read, &spec->password));
  for (Lines* lines : {&spec->url, &spec->headers, &spec->signing_secret, &spec->properties}) {
    for (std::string& line : *lines)
      status.Update(Resolve(read, &line));
  }
  return status;
}

}  // namespace skein::connectors

#include "broker/server/config/targets.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/server/config/record_lists.h"

namespace skein::config {
namespace {

using connectors::Spec;
using connectors::Type;

bool IsOfKafka(Type type) {
  return type == Type::kKafka || type == Type::kKafkaConsumer;
}

bool FitsHostPattern(std::string_view host, std::string_view pattern) {
  return pattern.starts_with('*') ? host.ends_with(pattern.substr(1)) : host == pattern;
}

absl::Status ApplyHost(const Spec& target, Spec* spec) {
  const auto fits = [spec](const std::string& each) { return FitsHostPattern(spec->host, each); };
  if (std::ranges::none_of(target.hosts, fits)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "host: got '", spec->host, "'; the target '", target.name,
        "' allows: ", target.hosts.empty() ? "no other host" : absl::StrJoin(target.hosts, ", ")));
  }
  const std::string url = target.url.empty() ? "" : target.url.front();
  const size_t scheme = url.find("://");
  if (scheme == std::string::npos || url.find_first_of("[@$") != std::string::npos)
    return absl::InvalidArgumentError("host: the target's url must be mqtt[s]://NAME[:PORT]");
  const size_t end = std::min(url.find_first_of(":/", scheme + 3), url.size());
  spec->url = {url.substr(0, scheme + 3) + spec->host + url.substr(end)};
  return absl::OkStatus();
}

}  // namespace

// The headers of a Kafka record are templates, and no credentials.
bool IsTargetField(std::string_view field, Type type) {
  if (field == "headers") return type != Type::kKafka;
  return field != "name" && field != "type" && FindField(kTargets.fields, field) != nullptr;
}

bool IsBridgeHost(std::string_view text) {
  constexpr size_t kLongest = 253;
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '.';
  };
  return !text.empty() && text.size() <= kLongest && text.front() != '.' &&
         std::ranges::all_of(text, is_allowed);
}

bool IsHostPattern(std::string_view text) {
  return IsBridgeHost(text.substr(text.starts_with("*.") ? 2 : 0));
}

const Spec* FindTarget(const std::vector<Spec>& targets, std::string_view name) {
  const auto found = std::ranges::find(targets, name, &Spec::name);
  return found == targets.end() ? nullptr : &*found;
}

bool Serves(const Spec& target, Type type) {
  return type == target.type || (IsOfKafka(type) && IsOfKafka(target.type));
}

absl::Status ApplyTarget(const std::vector<Spec>& targets, bool has_type, Spec* spec) {
  if (spec->target.empty())
    return spec->host.empty() ? absl::OkStatus() : absl::InvalidArgumentError("host: needs target");
  const Spec* const target = FindTarget(targets, spec->target);
  if (target == nullptr) {
    const auto name_of = [](std::string* out, const Spec& each) { *out += each.name; };
    return absl::InvalidArgumentError(absl::StrCat(
        "there is no target '", spec->target,
        "'; known: ", targets.empty() ? "none" : absl::StrJoin(targets, ", ", name_of)));
  }
  if (!has_type) spec->type = target->type;
  if (!Serves(*target, spec->type))
    return absl::InvalidArgumentError("the target '" + target->name + "' has another type");
  for (const Field& field : kTargets.fields) {
    if (IsTargetField(field.name, spec->type) && field.name != "hosts")
      field.copy(field, target, spec);
  }
  spec->flaw = target->flaw;
  return spec->host.empty() || !spec->flaw.empty() ? absl::OkStatus() : ApplyHost(*target, spec);
}

}  // namespace skein::config

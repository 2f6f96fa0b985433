#include "broker/shard/inspect/client_search.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"

namespace skein::shard::inspect {

ClientSearch::ClientSearch(std::string_view text)
    : text_(absl::AsciiStrToLower(AsAbsl(text))),
      range_(AddressRange::Parse(text)),
      may_be_address_(range_.has_value() ||
                      (text_.find_first_of(".:") != std::string::npos &&
                       text_.find_first_not_of("0123456789abcdef.:[]") == std::string::npos)) {}

bool ClientSearch::MatchesName(std::string_view name) const {
  const auto same = [](char of_name, char wanted) {
    return absl::ascii_tolower(static_cast<unsigned char>(of_name)) == wanted;
  };
  return text_.empty() ||
         std::search(name.begin(), name.end(), text_.begin(), text_.end(), same) != name.end();
}

bool ClientSearch::MatchesHost(std::string_view host) const {
  if (!range_) return host.starts_with(text_);
  const std::optional<IpBytes> ip = ParseIp(host);
  return ip && range_->Contains(*ip);
}

bool ClientSearch::MayMatchHost(std::string_view host) const {
  return MatchesHost(host) || text_.starts_with(host) || text_.starts_with('[');
}

bool ClientSearch::MatchesAddress(std::string_view address) const {
  if (!may_be_address_) return false;
  std::string_view host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  return MatchesHost(host) || (!range_ && address.starts_with(text_));
}

}  // namespace skein::shard::inspect

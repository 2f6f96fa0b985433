#include "cluster/upgrade/old_bans.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "absl/numeric/int128.h"
#include "broker/admin/backend/ban_book.h"

namespace skein::cluster {
namespace {

using admin::BanBook;

absl::uint128 NumberOfIp(const IpBytes& address) {
  absl::uint128 number = 0;
  for (const uint8_t byte : address)
    number = number << 8 | byte;
  return number;
}

struct BannedRange {
  absl::uint128 first;
  absl::uint128 last;
  std::string_view topic;
};

// In ascending order. Of two ranges that begin alike, the wider one is first.
std::vector<BannedRange> RangesOf(const std::vector<mqtt::MessagePtr>& bans) {
  std::vector<BannedRange> ranges;
  for (const mqtt::MessagePtr& ban : bans) {
    const std::optional<BanBook::Name> name = BanBook::NameOf(ban->topic());
    if (!name || name->kind != auth::BanKind::kAddress) continue;
    const std::optional<AddressRange> range = AddressRange::Parse(name->who);
    if (!range) continue;
    const absl::uint128 first = NumberOfIp(range->first());
    const absl::uint128 hosts = range->bits() == 128 ? 0 : absl::Uint128Max() >> range->bits();
    ranges.push_back({first, first | hosts, ban->topic()});
  }
  std::sort(ranges.begin(), ranges.end(), [](const BannedRange& a, const BannedRange& b) {
    return std::tie(a.first, b.last) < std::tie(b.first, a.last);
  });
  return ranges;
}

using BanTopics = std::set<std::string_view>;

// The widest ranges that together have all addresses from `next` to `last`; none: there is a gap.
BanTopics Cover(const std::vector<BannedRange>& ranges, const BanTopics& left_out,
                absl::uint128 next, absl::uint128 last) {
  BanTopics cover;
  for (const BannedRange& range : ranges) {
    if (range.last < next || left_out.contains(range.topic)) continue;
    if (range.first > next) break;
    cover.insert(range.topic);
    if (range.last >= last) return cover;
    next = range.last + 1;
  }
  return {};
}

// The bans that, alone or together, have all unicast addresses of IPv4, or all of IPv6 that are in
// use. Narrower ones within them are not among them, unless they do the same.
BanTopics BansOfEverybody(const std::vector<mqtt::MessagePtr>& bans) {
  const std::vector<BannedRange> ranges = RangesOf(bans);
  BanTopics left_out;
  for (const auto& [first, end] :
       {std::pair("1.0.0.0", "224.0.0.0"), std::pair("2000::", "4000::")}) {
    for (;;) {
      BanTopics cover = Cover(ranges, left_out, NumberOfIp(ParseIp(first).value_or(IpBytes())),
                              NumberOfIp(ParseIp(end).value_or(IpBytes())) - 1);
      if (cover.empty()) break;
      left_out.merge(cover);
    }
  }
  return left_out;
}

// Returns null if the message is no ban. The result is one millisecond younger on every node, so it
// replaces the original and no later change.
mqtt::MessagePtr ConvertOldBan(const mqtt::Message& message, bool everybody, Logger* log) {
  const std::optional<BanBook::Name> name = BanBook::NameOf(message.topic());
  if (!name) return {};
  const std::string_view kind = BanBook::kKinds[static_cast<size_t>(name->kind)];
  if (everybody) {
    log->Log(LogLevel::kWarn, "ban.ignored",
             {{"banned", name->who},
              {"why",
               "this ban of release 43dda70 would ban everybody, alone or with others, and a "
               "client may have forged it; it is removed"}});
  } else {
    log->Log(LogLevel::kWarn, "ban.imported",
             {{"kind", kind},
              {"banned", name->who},
              {"text",
               "in release 43dda70 a client could forge a ban; if no operator has set this one, "
               "lift it with `skeinmqctl bans remove`"}});
  }
  mqtt::Message::Init init;
  init.topic = message.topic();
  if (!everybody) init.payload = message.payload();
  if (!everybody && message.has_expiry()) init.expiry_seconds = message.expiry_seconds();
  init.qos = message.qos();
  init.retain = true;
  init.received_at = message.received_at() + 1;
  init.from_broker = true;
  return mqtt::Message::Make(init);
}

}  // namespace

std::vector<mqtt::MessagePtr> ConvertOldBans(const std::vector<mqtt::MessagePtr>& bans,
                                             Logger* log) {
  const BanTopics of_everybody = BansOfEverybody(bans);
  std::vector<mqtt::MessagePtr> converted;
  for (const mqtt::MessagePtr& old : bans) {
    if (const mqtt::MessagePtr ban = ConvertOldBan(*old, of_everybody.contains(old->topic()), log))
      converted.push_back(ban);
  }
  return converted;
}

}  // namespace skein::cluster

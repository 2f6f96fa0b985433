#include "broker/access/auth/bans.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"

namespace skein::auth {

// However it is written: "::ffff:192.0.2.7" is "192.0.2.7", and "192.0.2.7/24" is "192.0.2.0/24".
Bans::Key Bans::KeyOf(const AddressRange& range) {
  std::string key(range.first().size() + 1, static_cast<char>(range.bits()));
  std::copy(range.first().begin(), range.first().end(), key.begin());
  return {BanKind::kAddress, std::move(key)};
}

Bans::Key Bans::KeyOf(BanKind kind, std::string_view who) {
  if (kind == BanKind::kAddress) {
    if (const std::optional<AddressRange> range = AddressRange::Parse(who)) return KeyOf(*range);
  }
  return {kind, std::string(who)};
}

absl::Status Bans::Check(const Ban& ban) {
  if (ban.who.empty()) return absl::InvalidArgumentError("a ban without a name");
  if (ban.kind == BanKind::kAddress && !AddressRange::Parse(ban.who).has_value()) {
    return absl::InvalidArgumentError(
        absl::StrCat("'", ban.who, "' is no address or range, 192.0.2.0/24"));
  }
  return absl::OkStatus();
}

absl::Status Bans::Configure(const Options& options, const std::vector<Ban>& configured) {
  for (const Ban& ban : configured) {
    if (const absl::Status status = Check(ban); !status.ok()) return status;
  }
  MutexLock lock(mutex_);
  std::map<Key, Ban> next;
  for (const auto& [key, ban] : table_) {
    if (!ban.configured) next[key] = ban;
  }
  for (const Ban& ban : configured) {
    Ban& kept = next[KeyOf(ban.kind, ban.who)];
    kept = ban;
    kept.configured = true;
  }
  if (next.size() > options.max_bans) return absl::ResourceExhaustedError("too many bans");
  options_ = options;
  table_.clear();
  ends_.clear();
  address_bits_ = {};
  for (auto& [key, ban] : next)
    Put(key, std::move(ban));
  windows_.SetMaximum(options.max_watched);
  windows_.SetMostBytes(options.max_watched_bytes);
  if (options.flapping_connects == 0) windows_.Clear();
  anybody_.store(!table_.empty());
  watching_.store(options.flapping_connects > 0);
  return absl::OkStatus();
}

void Bans::Put(const Key& key, Ban ban) {
  Drop(key);
  if (ban.until != kNever) ends_.emplace(ban.until, key);
  if (ban.kind == BanKind::kAddress) ++address_bits_[static_cast<uint8_t>(key.second.back())];
  table_.emplace(key, std::move(ban));
  anybody_.store(true);
}

bool Bans::Drop(const Key& key) {
  const auto found = table_.find(key);
  if (found == table_.end()) return false;
  ends_.erase({found->second.until, key});
  if (key.first == BanKind::kAddress) --address_bits_[static_cast<uint8_t>(key.second.back())];
  table_.erase(found);
  anybody_.store(!table_.empty());
  return true;
}

void Bans::DropPast(TimeMs now) {
  while (!ends_.empty() && ends_.begin()->first <= now)
    Drop(Key(ends_.begin()->second));
}

absl::Status Bans::Add(Ban ban) {
  if (const absl::Status status = Check(ban); !status.ok()) return status;
  const Key key = KeyOf(ban.kind, ban.who);
  MutexLock lock(mutex_);
  if (const absl::Status status = CheckRoom(key); !status.ok()) return status;
  Put(key, std::move(ban));
  return absl::OkStatus();
}

absl::Status Bans::CanAdd(const Ban& ban) {
  if (const absl::Status status = Check(ban); !status.ok()) return status;
  MutexLock lock(mutex_);
  return CheckRoom(KeyOf(ban.kind, ban.who));
}

absl::Status Bans::CheckRoom(const Key& key) {
  DropPast(wall_clock_());
  if (table_.size() >= options_.max_bans && !table_.contains(key))
    return absl::ResourceExhaustedError("too many bans");
  return absl::OkStatus();
}

std::string Bans::NameOf(BanKind kind, std::string_view who) {
  return static_cast<char>(kind) + KeyOf(kind, who).second;
}

bool Bans::Remove(BanKind kind, std::string_view who) {
  MutexLock lock(mutex_);
  return Drop(KeyOf(kind, who));
}

std::optional<Ban> Bans::Get(BanKind kind, std::string_view who) const {
  const TimeMs now = wall_clock_();
  MutexLock lock(mutex_);
  const auto found = table_.find(KeyOf(kind, who));
  if (found == table_.end() || found->second.until <= now) return std::nullopt;
  return found->second;
}

std::vector<Ban> Bans::List() const {
  const TimeMs now = wall_clock_();
  std::vector<Ban> bans;
  MutexLock lock(mutex_);
  for (const auto& [key, ban] : table_) {
    if (ban.until > now) bans.push_back(ban);
  }
  return bans;
}

bool Bans::Holds(const Key& key, std::string_view user_name, TimeMs now) const {
  const auto found = table_.find(key);
  return found != table_.end() && found->second.until > now &&
         found->second.user.value_or(std::string(user_name)) == user_name;
}

const char* Bans::Find(std::string_view client_id, std::string_view user_name,
                       std::string_view address) const {
  if (!Anybody()) return nullptr;
  const TimeMs now = wall_clock_();
  MutexLock lock(mutex_);
  if (!client_id.empty() && Holds({BanKind::kClientId, std::string(client_id)}, user_name, now))
    return "the client id is banned";
  if (!user_name.empty() && Holds({BanKind::kUserName, std::string(user_name)}, user_name, now))
    return "the user name is banned";
  const std::optional<IpBytes> bytes = ParseIp(address);
  if (!bytes.has_value()) return nullptr;
  for (int bits = 128; bits >= 0; --bits) {
    if (address_bits_[static_cast<size_t>(bits)] == 0) continue;
    if (!Holds(KeyOf(AddressRange(*bytes, bits)), user_name, now)) continue;
    return bits == 128 ? "the address is banned" : "the address is in a banned range";
  }
  return nullptr;
}

const char* Bans::NoteConnect(std::string_view client_id, std::string_view user_name) {
  if (client_id.empty() || !watching_.load(std::memory_order_relaxed)) return nullptr;
  const TimeMs now = wall_clock_();
  const std::string id(client_id);
  const std::string both = id + '\0' + std::string(user_name);
  MutexLock lock(mutex_);
  Window& window = windows_.Touch(both, 2 * both.size());
  if (std::abs(now - window.began) >= options_.flapping_window_ms) window = {now, 0};
  if (++window.connects <= options_.flapping_connects) return nullptr;
  windows_.Erase(both);
  DropPast(now);
  const Key key{BanKind::kClientId, id};
  const auto known = table_.find(key);
  if (known == table_.end() ? table_.size() >= options_.max_bans : known->second.configured)
    return nullptr;  // no room, or known and longer
  Ban ban{BanKind::kClientId, id, now + options_.flapping_ban_ms, "flapping"};
  ban.user = user_name;
  Put(key, std::move(ban));
  return "banned: the client connects too often (security.flapping_connects)";
}

}  // namespace skein::auth

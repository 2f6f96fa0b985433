#include "broker/access/auth/catalog_bans.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::auth {
namespace {

constexpr size_t kBanBatchBytes = catalog::kMaxBatchBytes / 8;

catalog::Change ChangeOfBan(const Ban& ban) {
  entries::v1::Ban value;
  value.set_kind(static_cast<uint32_t>(ban.kind));
  value.set_who(ban.who);
  if (ban.until != kNever) value.set_until_ms(ban.until);
  value.set_note(ban.note);
  return {EntryKind::kBan, Bans::NameOf(ban.kind, ban.who), value.SerializeAsString()};
}

std::optional<Ban> BanOfValue(std::string_view bytes) {
  entries::v1::Ban value;
  if (!value.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      value.kind() > static_cast<uint32_t>(BanKind::kAddress))
    return std::nullopt;
  return Ban{.kind = static_cast<BanKind>(value.kind()),
             .who = value.who(),
             .until = value.has_until_ms() ? value.until_ms() : kNever,
             .note = value.note(),
             .shared = true};
}

absl::Status ValidateBan(const catalog::Change& change, const catalog::Table& before,
                         const catalog::Table& after) {
  if (!change.value) return absl::OkStatus();
  const std::optional<Ban> ban = BanOfValue(*change.value);
  if (!ban || Bans::NameOf(ban->kind, ban->who) != change.key)
    return absl::InvalidArgumentError("the entry is no ban of its key");
  if (after.count(EntryKind::kBan) <= CatalogBans::kMaxBans ||
      before.Find(EntryKind::kBan, change.key))
    return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("too many bans (limit ", CatalogBans::kMaxBans, "); lift some"));
}

}  // namespace

CatalogBans::CatalogBans(catalog::Catalog* catalog, Bans* bans, Logger* log)
    : catalog_(*catalog), bans_(*bans), log_(*log) {
  catalog_.AddKind(EntryKind::kBan, ValidateBan);
  catalog_.Watch([this](const catalog::Update& update) { OnUpdate(update); });
}

// --- into the catalog ---

absl::Status CatalogBans::Submit(catalog::Batch batch) {
  batch.revokes = batch.provisional = true;
  const catalog::Outcome outcome = catalog_.SubmitAndWait(std::move(batch));
  return outcome.committed() || outcome.provisional ? absl::OkStatus() : outcome.status;
}

absl::Status CatalogBans::Set(const Ban& ban, TimeMs now) {
  if (absl::Status status = bans_.CanAdd(ban); !status.ok()) return status;
  EraseEnded(now);
  return Submit({{ChangeOfBan(ban)}});
}

absl::Status CatalogBans::Lift(const Ban& ban) {
  return Submit({{{EntryKind::kBan, Bans::NameOf(ban.kind, ban.who)}}});
}

// Erases expired bans only when room is needed, so that a node with a wrong clock does not usually
// end bans early for the whole cluster.
void CatalogBans::EraseEnded(TimeMs now) {
  const catalog::Table table = catalog_.table();
  if (table.count(EntryKind::kBan) < kMaxBans / 2) return;
  catalog::Batch batch;
  size_t bytes = 0;
  table.Scan(EntryKind::kBan, {}, {}, [&](const catalog::Entry& entry) {
    if (entry.revision == 0 || BanOfValue(entry.value).value_or(Ban()).until > now) return true;
    batch.changes.push_back({EntryKind::kBan, std::string(entry.key), {}, entry.revision});
    return (bytes += sizeof entry + entry.key.size()) < kBanBatchBytes;
  });
  // This batch is ahead of the new ban in the owner's queue. If it fails, the next Set() tries
  // again.
  if (!batch.changes.empty()) catalog_.Submit(std::move(batch), [](const catalog::Outcome&) {});
}

absl::Status CatalogBans::Import(std::span<const std::pair<uint64_t, Ban>> bans) {
  for (auto next = bans.begin(); next != bans.end();) {
    catalog::Batch batch;
    for (size_t bytes = 0; next != bans.end() && bytes < kBanBatchBytes; ++next) {
      catalog::Change& change = batch.changes.emplace_back(ChangeOfBan(next->second));
      change.once = next->first;
      bytes += sizeof change + change.key.size() + change.value->size();
    }
    if (absl::Status status = Submit(std::move(batch)); !status.ok()) return status;
  }
  // Another node may have imported a ban long ago that has been lifted or changed since.
  for (const auto& [number, ban] : bans) {
    const catalog::Table table = catalog_.table();
    const auto entry = table.Find(EntryKind::kBan, Bans::NameOf(ban.kind, ban.who));
    entry ? Enforce(*entry) : Forget(ban);
  }
  return absl::OkStatus();
}

// --- out of it ---

void CatalogBans::OnUpdate(const catalog::Update& update) {
  const auto follow = [&](std::string_view key) {
    const std::optional<catalog::Entry> before = update.before.Find(EntryKind::kBan, key);
    const std::optional<catalog::Entry> after = update.after.Find(EntryKind::kBan, key);
    if (after && after != before) Enforce(*after);
    const std::optional<Ban> lifted = before && !after ? BanOfValue(before->value) : std::nullopt;
    if (lifted) Forget(*lifted);
    return true;
  };
  for (const catalog::Write& write : update.writes) {
    if (write.kind == EntryKind::kBan) follow(write.key);
  }
  if (!update.replaced) return;
  for (const catalog::Table* const table : {&update.before, &update.after})
    table->Scan(EntryKind::kBan, {}, {}, [&](const auto& entry) { return follow(entry.key); });
}

void CatalogBans::Enforce(const catalog::Entry& entry) {
  const std::optional<Ban> ban = BanOfValue(entry.value);
  if (!ban) return;
  const std::optional<Ban> known = bans_.Get(ban->kind, ban->who);
  if (known && (known->configured || known == ban)) return;
  changed_ = true;
  if (const absl::Status status = bans_.Add(*ban); !status.ok()) {
    log_.Log(LogLevel::kError, "ban.not_kept", {{"banned", ban->who}, {"error", status}});
  }
}

void CatalogBans::Forget(const Ban& ban) {
  const std::optional<Ban> known = bans_.Get(ban.kind, ban.who);
  if (known && known->shared) bans_.Remove(ban.kind, ban.who);
}

}  // namespace skein::auth

#include "broker/access/tenants/deletions.h"

#include <optional>

#include "absl/strings/numbers.h"
#include "broker/access/tenants/spec.h"
#include "broker/base/absl_view.h"

namespace skein::tenants {
namespace {

constexpr EntryKind kDeletion = EntryKind::kDeletedTenant;

}  // namespace

void AddDeletion(const std::string& name, TimeMs now, const catalog::Table& table,
                 catalog::Batch* batch) {
  batch->changes.push_back({kDeletion, name, std::to_string(now)});
  if (table.count(kDeletion) < kMaxTenants || table.Find(kDeletion, name)) return;
  catalog::Change oldest{kDeletion, {}};
  table.Scan(kDeletion, {}, {}, [&oldest](const catalog::Entry& entry) {
    if (!oldest.expect || entry.revision < oldest.expect)
      oldest = {kDeletion, std::string(entry.key), std::nullopt, entry.revision};
    return true;
  });
  batch->changes.push_back(std::move(oldest));
}

TimeMs DeletionOf(std::string_view name, const catalog::Table& table) {
  const auto entry = table.Find(kDeletion, name);
  TimeMs at = 0;
  return entry && absl::SimpleAtoi(AsAbsl(entry->value), &at) ? at : 0;
}

}  // namespace skein::tenants

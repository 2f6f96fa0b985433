// The catalog's record of when each tenant's name was last deleted.
//
// Purpose: what is older than a deletion belongs to the deleted tenant, wherever it turns up later.
// Thread: any. Limits: the last kMaxTenants names.
#pragma once

#include <string>
#include <string_view>

#include "broker/access/catalog/batch.h"
#include "broker/base/types.h"

namespace skein::tenants {

// Also erases the oldest record if `table` has no room for another.
void AddDeletion(const std::string& name, TimeMs now, const catalog::Table& table,
                 catalog::Batch* batch);
// Returns 0 if no deletion of the name is recorded.
TimeMs DeletionOf(std::string_view name, const catalog::Table& table);

}  // namespace skein::tenants

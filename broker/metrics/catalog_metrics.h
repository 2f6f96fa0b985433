// The catalog's figures.
//
// Purpose: the revision, the lag, the size and whether the table is current, as
// docs/reference/metrics.md names them. Thread: any.
#pragma once

#include "broker/catalog/catalog.h"
#include "broker/metrics/sheet.h"

namespace skein::metrics {

void AddCatalog(const catalog::Catalog& catalog, Sheet* sheet);

}  // namespace skein::metrics

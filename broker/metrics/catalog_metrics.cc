#include "broker/metrics/catalog_metrics.h"

#include <algorithm>
#include <string>

namespace skein::metrics {

void AddCatalog(const catalog::Catalog& catalog, Sheet* sheet) {
  const catalog::Table table = catalog.table();
  const catalog::Revision own = table.revision();
  sheet->Gauge("skeinmq_catalog_revision", "Changes of the catalog that this node has applied.",
               own);
  sheet->Gauge("skeinmq_catalog_lag_revisions",
               "Changes that a linked node has, and this one lacks.",
               std::max(catalog.newest_revision(), own) - own);
  sheet->Gauge("skeinmq_catalog_gate_open",
               "1 while this node knows that it has every confirmed change of the catalog.",
               catalog.IsCurrent() ? 1 : 0);
  const auto by_kind = [&table](Family family,
                                uint64_t (catalog::Table::*figure)(EntryKind) const) {
    for (auto number = static_cast<int>(kFirstCatalogKind);
         number <= static_cast<int>(kLastCatalogKind); ++number) {
      const auto kind = static_cast<EntryKind>(number);
      family.Set({{"kind", std::string(NameOf(kind))}}, (table.*figure)(kind));
    }
  };
  by_kind(sheet->Gauge("skeinmq_catalog_entries", "Entries of the catalog."),
          &catalog::Table::count);
  by_kind(sheet->Gauge("skeinmq_catalog_bytes", "Their size in memory."), &catalog::Table::bytes);
}

}  // namespace skein::metrics

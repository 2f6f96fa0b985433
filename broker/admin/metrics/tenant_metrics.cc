#include "broker/admin/metrics/tenant_metrics.h"

namespace skein::metrics {

void AddTenants(const tenants::Registry* registry, Sheet* sheet) {
  std::vector<tenants::Registry::Row> rows;
  if (registry != nullptr) rows = registry->List({}, SIZE_MAX);
  sheet->Gauge("skeinmq_tenants", "Tenants. The first 1,000 by name have metrics.", rows.size());
  rows.resize(std::min(rows.size(), kMostTenants));
  for (size_t i = 0; i < tenants::kFigures.size(); ++i) {
    const std::string name = std::string("skeinmq_tenant_") + tenants::kFigures[i].name;
    const char* const help = tenants::kFigures[i].help;
    Family family =
        i < tenants::kCounters ? sheet->Counter(name + "_total", help) : sheet->Gauge(name, help);
    for (const tenants::Registry::Row& row : rows)
      family.Set({{"tenant", row.spec.name}}, row.figures[i]);
  }
}

}  // namespace skein::metrics

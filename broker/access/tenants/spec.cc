#include "broker/access/tenants/spec.h"

#include <utility>

#include "skein/catalog/v1/users.pb.h"

namespace skein::tenants {

std::string Encode(const Spec& spec) {
  catalog::v1::Tenant out;
  for (const QuotaField& quota : kQuotas)
    out.add_quotas(spec.*quota.value);
  out.set_disabled(spec.disabled);
  out.set_deleting(spec.deleting);
  out.set_note(spec.note);
  return out.SerializeAsString();
}

Spec Decode(std::string_view name, std::string_view value) {
  catalog::v1::Tenant in;
  if (!in.ParseFromArray(value.data(), static_cast<int>(value.size())))
    return {.name = std::string(name), .disabled = true, .note = "the entry is damaged"};
  Spec spec{std::string(name)};
  for (size_t i = 0; i < kQuotas.size() && std::cmp_less(i, in.quotas_size()); ++i)
    spec.*kQuotas[i].value = in.quotas(static_cast<int>(i));
  spec.disabled = in.disabled();
  spec.deleting = in.deleting();
  spec.note = in.note();
  return spec;
}

}  // namespace skein::tenants

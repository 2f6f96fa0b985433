// Instantiates the Type of each struct of this folder, once for all programs. A header that is
// missing here gives a linker error about SharedObjectType.
#include <utility>

#include "broker/admin/operations/backups.h"
#include "broker/admin/operations/clients.h"
#include "broker/admin/operations/cluster.h"
#include "broker/admin/operations/common.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/operations/decoded.h"
#include "broker/admin/operations/definition_fields.h"
#include "broker/admin/operations/definitions.h"
#include "broker/admin/operations/messages.h"
#include "broker/admin/operations/operation.h"
#include "broker/admin/operations/pending.h"
#include "broker/admin/operations/problems.h"
#include "broker/admin/operations/queues.h"
#include "broker/admin/operations/roles.h"
#include "broker/admin/operations/settings.h"
#include "broker/admin/operations/status.h"
#include "broker/admin/operations/stored.h"
#include "broker/admin/operations/streams.h"
#include "broker/admin/operations/tenants.h"
#include "broker/admin/operations/traces.h"
#include "broker/admin/operations/users.h"
#include "broker/admin/operations/users_bulk.h"

namespace skein::ops::detail {

template <class T>
const Type& SharedObjectType() {
  return ObjectType<T>();
}

void FieldList::Name(std::string_view name, Usage usage, std::string_view description) {
  if (!type_.name.empty()) return;  // this is a base class
  type_.name = name;
  type_.usage = usage;
  type_.description = description;
}

void FieldList::Add(const void* member, TypeGetter type, std::string_view name,
                    std::string_view description, const FieldRules& rules) {
  const auto offset = static_cast<const char*>(member) - static_cast<const char*>(type_.defaults);
  fields_.push_back({name, static_cast<size_t>(offset), type, description, rules});
}

const Type& FieldList::Finish(std::string_view unknown_field) {
  auto* const kept = new FieldList(std::move(*this));
  kept->type_.fields = kept->fields_;
  kept->type_.unknown_field = unknown_field;
  return kept->type_;
}

}  // namespace skein::ops::detail

// The OpenAPI document of declared operations.
//
// Purpose: docs/openapi.json, and the dashboard's types, follow from the declarations. Thread:
// pure. Errors: aborts if a declaration contradicts itself, or if two structs have one name.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/operations/operation.h"

namespace skein::ops {

std::string OpenApiDocument(const std::vector<Signature>& operations);

}  // namespace skein::ops

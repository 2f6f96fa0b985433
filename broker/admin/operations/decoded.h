// A payload as its format reads it, for all operations that show messages. Thread: values.
#pragma once

#include <string>

#include "broker/admin/operations/common.h"

namespace skein::ops {

struct DecodedPayload {
  SKEIN_OBJECT(DecodedPayload, "A payload as the format of its topic reads it.");
  SKEIN_FIELD(std::string, format, "Its name.");
  SKEIN_FIELD(Nullable<std::string>, json, "As a text, so that numbers keep all their digits.");
  SKEIN_FIELD(Nullable<std::string>, error, "Why `json` is null.");
  SKEIN_FIELD(Nullable<std::string>, warning, "Names fields that the schema lacks.");
};

}  // namespace skein::ops

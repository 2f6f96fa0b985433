// Warnings and notes about files whose readers have no way to give any: secrets and certificates.
//
// Thread: any. A file that cannot be read gets no remarks; the component that uses the file reports
// the error.
#pragma once

#include "broker/base/typed_text.h"
#include "broker/config/config.h"

namespace skein::security {

Remarks RemarksOnFiles(const config::Config& config);

}  // namespace skein::security

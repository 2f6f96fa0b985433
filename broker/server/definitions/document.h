// Definitions as a caller writes them: the lists of a configuration file, in YAML or JSON.
//
// Purpose: the reader of the files judges the text, so both have the same fields and errors.
// Thread: any that may wait for files. Limits: kMaxDocumentBytes. Errors: InvalidArgument, with
// "SOURCE:LINE" and the cause.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/server/config/config.h"
#include "broker/server/definitions/entry.h"

namespace skein::definitions {

inline constexpr size_t kMaxDocumentBytes = 1 << 20;

struct Document {
  std::vector<Entry> entries;
  std::vector<std::string> warnings;
};

// Also compiles SQL and schemas. source: names the text in errors. files: has the targets.
// proto_files: by their paths, for a format whose `proto` names one.
absl::StatusOr<Document> ReadDocument(const std::string& source, const std::string& text,
                                      const config::Config& files,
                                      const rules::ProtoFiles& proto_files = {});

// Returns the entry as an item of its kind's list, in lines.
std::string YamlOf(const Entry& entry);

}  // namespace skein::definitions

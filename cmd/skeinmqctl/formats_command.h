// What skeinmqctl knows of formats: `formats try`, decoded payloads, and the files of a schema.
//
// Thread: called from main.
#pragma once

#include <optional>
#include <ostream>
#include <string>

#include "broker/admin/operations/decoded.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

void AddFormatCommands(CLI::App* app, NodeCommands* commands);

// Returns the JSON if there is some, and else the payload, with a warning if it has not decoded.
std::string DecodedOr(AskedNode& node, const std::optional<ops::DecodedPayload>& decoded,
                      const std::string& payload);
// The lines "decoded: JSON" and "warning: ...", or the error.
void PrintDecoded(const ops::DecodedPayload& decoded, std::ostream& out);

// Reads the .proto files that the formats of a document name, and their imports, from the folder of
// `document_file`. Leaves mistakes in the document to the node.
absl::StatusOr<ops::Map<std::string>> ReadProtoFiles(const std::string& document_file,
                                                     const std::string& document);

}  // namespace skein::ctl

// The text of .proto files, compiled by libprotobuf.
//
// Purpose: gives the descriptor of one message. Google's well-known files are built in. An import
// that is needed only for options, such as nanopb.proto, may be missing. Thread: any; a schema is
// immutable. Limits: the constants below, and kMaxJsonDepth. Errors: INVALID_ARGUMENT begins with
// the format's field, and has the line and the column.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace skein::rules {

inline constexpr size_t kMaxSchemaBytes = 256u << 10;  // with its imports, without comments
inline constexpr size_t kMaxImports = 64;

using ProtoFiles = std::map<std::string, std::string>;  // texts by their names
using Schema = std::shared_ptr<const google::protobuf::Descriptor>;

// message: may be empty if `proto` has only one.
absl::StatusOr<Schema> CompileSchema(const std::string& proto, const ProtoFiles& imports,
                                     const std::string& message);

// Removes the comments of a schema that is larger than kMaxSchemaBytes. Lines and columns stay.
// Returns false if the schema is not so large.
bool ShrinkSchema(std::string* proto, ProtoFiles* imports);

// Returns the full names of the fields that `extend` adds to a payload. They are not decoded.
std::vector<std::string> ExtensionFields(const Schema& schema);

// Returns a sentence for each field number that has another type in `after`.
std::vector<std::string> RetypedFields(const Schema& before, const Schema& after);

// True for "reading.proto", and false for the text of a schema.
bool NamesProtoFile(const std::string& proto);
// Replaces the name in `*proto` by that file's text, and adds the files that it imports. Those are
// looked for beside it, and then in the folders above it. Returns false if `read` lacks the file.
using ReadProtoFile = std::function<std::optional<std::string>(const std::string& path)>;
bool LoadProtoFiles(const ReadProtoFile& read, std::string* proto, ProtoFiles* imports);

}  // namespace skein::rules

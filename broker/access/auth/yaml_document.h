// The one document of a YAML file, for the configuration and for access rules.
//
// Purpose: refuses what yaml-cpp would read in a way that the author cannot have meant (an open
// quote, a list item that is indented too far, a tag, a second document), and resolves merge keys.
// Repeated keys stay, for the reader to name. Thread: pure. Limits: 64 levels, and
// YamlLimits, before a node is built. Errors: INVALID_ARGUMENT with "FILE:LINE:COLUMN: cause";
// nothing is thrown.
#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"

namespace YAML {
class Node;
struct Mark;
}  // namespace YAML

namespace skein {

struct YamlLimits {
  size_t values = 10'000'000;               // with aliases expanded
  size_t aliased_bytes = size_t{32} << 20;  // that aliases add; a value counts as its text and 4
};

struct YamlDocument {
  // Whether the scalar is written on more than one line, other than by folding a long one.
  bool SpansLines(const YAML::Node& scalar) const;

  std::shared_ptr<const YAML::Node> root;  // a null node if the file has only comments
  std::set<int> multiline;                 // positions of scalars
};

// bytes: in any form that DecodeText() takes.
absl::StatusOr<YamlDocument> ParseYaml(const std::string& file, const std::string& bytes,
                                       const YamlLimits& limits = {});

// "FILE:LINE:COLUMN".
std::string PlaceOf(const std::string& file, const YAML::Mark& mark);

}  // namespace skein

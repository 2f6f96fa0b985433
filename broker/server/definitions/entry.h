// A definition as the catalog has it.
//
// Purpose: the key is "KIND/NAME", and the value is JSON (docs/internals/formats.md). Every batch
// also writes one entry that orders all of them, because a change is judged by all definitions.
// Thread: values. Limits: kMaxEntryBytes in all. Errors: an entry that cannot be decoded has no
// fields; it is listed, and can be replaced or deleted.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/access/catalog/batch.h"

namespace skein::definitions {

inline constexpr uint64_t kMaxEntryBytes = 8 << 20;

struct Entry {
  std::string kind;  // of config::kDefinitionKinds
  std::string name;
  // A JSON object with sorted keys, as in a file. It has the name, and a connector's type.
  std::string fields = "{}";
  std::string owner = {};
  bool paused = false;
  // It does not act any more, but its sessions may still exist. The name is not free until then.
  bool deleted = false;
  catalog::Revision revision = 0;

  std::string key() const { return kind + "/" + name; }
  // Connectors and queues have a backlog, and dead letters. Streams have messages.
  bool has_sessions() const {
    return kind == "connectors" || kind == "queues" || kind == "streams";
  }
  // Returns a field that is one text; else nothing.
  std::string Field(const std::string& field) const;

  bool operator==(const Entry&) const = default;
};

// In the order of their keys.
std::vector<Entry> EntriesOf(const catalog::Table& table);
// Returns the revision of the last change of any definition; 0: there was none.
catalog::Revision RevisionOfDefinitions(const catalog::Table& table);

// Makes the batch conflict with any other change of definitions that `table` lacks.
void BeginBatch(const catalog::Table& table, catalog::Batch* batch);
void PutEntry(const Entry& entry, catalog::Batch* batch);
void EraseEntry(const Entry& entry, catalog::Batch* batch);

// A catalog::Validator.
absl::Status CheckRoom(const catalog::Change& change, const catalog::Table& before,
                       const catalog::Table& after);

}  // namespace skein::definitions

// The filters that each stream has had, as the catalog remembers them.
//
// Purpose: readers need them to find a stream's past after an edit of `from` (docs/adr/0076). The
// admin API writes them with the stream's definition. For a stream in the files, the first node
// that has the edit writes them. Thread: any. Limits: kMostEdits, and no edit older than twice the
// stream's max_age.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/access/catalog/batch.h"
#include "broker/base/declared_stream.h"
#include "broker/server/definitions/changes.h"

namespace skein::definitions {

class FilterHistory {
 public:
  static constexpr size_t kMostEdits = 32;

  // Gives the streams their former filters. Returns the changes that the table lacks. Nodes whose
  // files differ do not overwrite each other without end, because each writes an edit only until it
  // has seen it.
  catalog::Batch Follow(const catalog::Table& table, TimeMs now,
                        std::vector<DeclaredStream>* streams);

 private:
  std::map<std::string, std::vector<std::string>> seen_;  // `from`, by stream
};

// Adds what the steps change in the streams' filters. It needs kStreamSourcesVersion.
void AddFilterEdits(const std::vector<Step>& steps, const catalog::Table& table, TimeMs now,
                    catalog::Batch* batch);

}  // namespace skein::definitions

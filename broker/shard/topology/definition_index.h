// Finds the definitions that concern a topic.
//
// Purpose: one look-up serves all steps of a message, and costs the same however many definitions
// name other topics. Formats are found by rules::Formats, since other threads ask for them too.
// Invariant: the positions are those in the Definitions of the last Reset(). Owner: Env. Thread:
// confined to the shard.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/stamps/stamps.h"

namespace skein::shard {

struct Definitions;

struct TopicDefinitions {
  // Positions in the lists of Definitions, ascending.
  std::vector<uint32_t> streams;
  std::vector<uint32_t> checks;
  std::vector<uint32_t> topic_limits;
  std::vector<uint32_t> topic_meters;

  stamps::Stamps stamps;
  bool receipts = false;
  bool origin = false;  // see Definitions::origin_filters
};

class DefinitionIndex {
 public:
  explicit DefinitionIndex(const Definitions& definitions);
  ~DefinitionIndex();
  DefinitionIndex(const DefinitionIndex&) = delete;
  DefinitionIndex& operator=(const DefinitionIndex&) = delete;

  void Reset(const Definitions& definitions);

  // The result lasts until the next call with another topic.
  const TopicDefinitions& Of(std::string_view topic) const {
    if (topic != topic_) LookUp(topic);
    return found_;
  }

 private:
  struct Entries;

  void LookUp(std::string_view topic) const;

  std::unique_ptr<const Entries> entries_;
  // The last look-up.
  mutable std::string topic_;
  mutable TopicDefinitions found_;
};

}  // namespace skein::shard

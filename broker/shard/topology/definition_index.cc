#include "broker/shard/topology/definition_index.h"

#include <optional>
#include <span>
#include <utility>

#include "broker/access/auth/topic_rules.h"
#include "broker/routing/filter_list.h"
#include "broker/shard/topology/definitions.h"

namespace skein::shard {

struct DefinitionIndex::Entries {
  enum class Kind : uint8_t { kStream, kCheck, kLimit, kMeter, kStamps, kReceipts, kOrigin };
  struct Entry {
    Kind kind;
    uint32_t position = 0;
    stamps::Stamps stamps = {};
  };

  void Add(std::span<const std::string> filters, const Entry& entry) {
    for (const std::string& filter : filters)
      by_topic.Add(filter, static_cast<uint32_t>(all.size()));
    all.push_back(entry);
  }

  std::vector<Entry> all;
  routing::FilterList by_topic;  // positions in `all`
};

DefinitionIndex::DefinitionIndex(const Definitions& definitions) {
  Reset(definitions);
}

DefinitionIndex::~DefinitionIndex() = default;

void DefinitionIndex::Reset(const Definitions& definitions) {
  using Kind = Entries::Kind;
  auto entries = std::make_unique<Entries>();
  for (uint32_t i = 0; i < definitions.streams.size(); ++i) {
    const DeclaredStream& stream = definitions.streams[i];
    std::vector<std::string> filters = stream.from;
    if (!stream.former.empty())  // see publish::StreamTakes()
      filters.insert(filters.end(), stream.former.back().from.begin(),
                     stream.former.back().from.end());
    entries->Add(filters, {Kind::kStream, i});
  }
  for (uint32_t i = 0; i < definitions.checks.size(); ++i)
    entries->Add(definitions.checks[i].topics, {Kind::kCheck, i});
  for (uint32_t i = 0; i < definitions.topic_limits.size(); ++i)
    entries->Add({&definitions.topic_limits[i].filter, 1}, {Kind::kLimit, i});
  for (uint32_t i = 0; i < definitions.topic_meters.size(); ++i)
    entries->Add({&definitions.topic_meters[i].filter, 1}, {Kind::kMeter, i});
  for (const stamps::Rule& rule : definitions.stamps)
    entries->Add(rule.topics, {.kind = Kind::kStamps, .stamps = rule.stamps});
  entries->Add(definitions.receipt_filters, {Kind::kReceipts});
  entries->Add(definitions.origin_filters, {Kind::kOrigin});
  entries_ = std::move(entries);
  LookUp({});
}

[[gnu::noinline]] void DefinitionIndex::LookUp(std::string_view topic) const {
  using Kind = Entries::Kind;
  topic_ = topic;
  for (auto* const list :
       {&found_.streams, &found_.checks, &found_.topic_limits, &found_.topic_meters})
    list->clear();
  found_.stamps = {};
  found_.receipts = found_.origin = false;
  // The broker's own messages are not checked, and a dead letter keeps its first stamps.
  const bool of_clients = auth::ClientMayPublishTo(topic);
  routing::NumberUnion matches = entries_->by_topic.Match(topic);
  while (const std::optional<uint32_t> number = matches.Pop()) {
    const Entries::Entry& entry = entries_->all[*number];
    switch (entry.kind) {
      case Kind::kStream:
        found_.streams.push_back(entry.position);
        break;
      case Kind::kCheck:
        if (of_clients) found_.checks.push_back(entry.position);
        break;
      case Kind::kLimit:
        found_.topic_limits.push_back(entry.position);
        break;
      case Kind::kMeter:
        found_.topic_meters.push_back(entry.position);
        break;
      case Kind::kStamps:
        if (of_clients) found_.stamps.Add(entry.stamps);
        break;
      case Kind::kReceipts:
        found_.receipts = true;
        break;
      case Kind::kOrigin:
        found_.origin = true;
        break;
    }
  }
}

}  // namespace skein::shard

#include "broker/server/definitions/changes.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "broker/connectors/rule_graph.h"
#include "broker/rules/checks.h"
#include "broker/server/config/formats.h"
#include "broker/server/definitions/merge.h"

namespace skein::definitions {
namespace {

using ByKey = std::map<std::string, Entry>;

absl::Status CheckOwner(const Entry& entry, const Wish& wish) {
  if (wish.force || entry.owner.empty() || entry.owner == wish.owner) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      entry.key(), " belongs to the owner '", entry.owner, "'; name that owner, or use --force"));
}

// Returns nothing if the entry stays as it is.
absl::StatusOr<std::optional<Step>> PlanPut(Entry wanted, const ByKey& stored, const Wish& wish) {
  wanted.owner = wish.owner;
  const auto found = stored.find(wanted.key());
  if (found == stored.end()) return Step{std::nullopt, std::move(wanted)};
  const Entry& old = found->second;
  if (old.deleted) {
    return absl::UnavailableError(
        old.key() + " is still being deleted, which needs all partitions online; try again");
  }
  if (old.fields == wanted.fields && (old.owner == wish.owner || wish.owner.empty()))
    return std::nullopt;
  RETURN_IF_ERROR(CheckOwner(old, wish));
  if (wish.owner.empty()) wanted.owner = old.owner;
  wanted.paused = old.paused;
  return Step{old, std::move(wanted)};
}

// SQL that is stored already may stay, so that a file from before a refusal can be applied again.
absl::Status CheckNewSql(const Step& step) {
  const bool is_check = step.after->kind == "checks";
  const std::string field = is_check ? "require" : "select";
  const std::string sql = step.after->Field(field);
  if (sql.empty() || (step.before && step.before->Field(field) == sql)) return absl::OkStatus();
  using Kind = rules::Query::Kind;
  const absl::Status mistake =
      rules::Query(is_check ? Kind::kCondition : Kind::kSelect, sql).Mistake();
  if (mistake.ok()) return mistake;
  return absl::InvalidArgumentError(
      absl::StrCat(step.after->key(), ": ", field, ": ", mistake.message()));
}

// A paused entry counts, too, since resuming it is not refused.
absl::Status CheckCount(const config::Config& files, const ByKey& all, const std::string& kind) {
  const std::map<std::string, std::pair<size_t, size_t>> used_of_most = {
      {"connectors", {files.connectors.size(), kMaxConnectors}},
      {"checks", {files.checks.size(), rules::kMaxChecks}},
      {"formats", {files.formats.size(), rules::kMaxFormats}},
      {"queues", {files.queues.size(), kMaxDeclaredQueues}},
      {"streams", {files.streams.size(), kMaxStreams}},
      {"receipts", {0, kMaxFilterLists}},
      {"stamps", {0, kMaxFilterLists}}};
  auto [used, most] = used_of_most.at(kind);
  for (const auto& [key, entry] : all)
    used += entry.kind == kind && !entry.deleted ? 1 : 0;
  if (used <= most) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("allowed: ", most, " ", kind));
}

connectors::RuleGraph GraphOf(const config::Config& files, const ByKey& all) {
  std::vector<Entry> rules;
  for (const auto& [key, entry] : all) {
    if (entry.kind == "connectors" && entry.Field("type") == "republish") rules.push_back(entry);
  }
  return connectors::RuleGraph(Merge(files, rules).config.connectors);
}

// Rules that multiply messages already, and stay as they are, refuse no other change.
absl::Status CheckGraph(const connectors::RuleGraph& graph, uint64_t results_before,
                        const std::vector<Step>& steps) {
  for (const std::vector<std::string>& cycle : graph.Cycles()) {
    const auto is_in_it = [&cycle](const Step& step) {
      return step.after && step.after->kind == "connectors" &&
             std::ranges::count(cycle, step.after->name) > 0;
    };
    if (std::ranges::any_of(steps, is_in_it))
      return absl::InvalidArgumentError(connectors::DescribeCycle(cycle));
  }
  const connectors::RuleGraph::Source source = graph.LargestSource();
  if (source.results <= std::max(results_before, connectors::kManyResults)) return absl::OkStatus();
  return absl::InvalidArgumentError(connectors::DescribeSource(source));
}

absl::Status CheckResult(const config::Config& files, ByKey all, const std::vector<Step>& steps) {
  const uint64_t results_before = GraphOf(files, all).LargestSource().results;
  std::set<std::string> grown;
  for (const Step& step : steps) {
    all.erase(step.entry().key());
    if (step.after) all[step.after->key()] = *step.after;
    if (!step.before) grown.insert(step.entry().kind);
  }
  for (const std::string& kind : grown)
    RETURN_IF_ERROR(CheckCount(files, all, kind));
  return CheckGraph(GraphOf(files, all), results_before, steps);
}

config::Config WithFormats(const config::Config& files, const ByKey& all) {
  std::vector<Entry> entries;
  for (const auto& [key, entry] : all) {
    if (entry.kind == "formats") entries.push_back(entry);
  }
  return Merge(files, entries).config;
}

// Returns true if the stream keeps less afterwards.
bool Shortens(const Entry& before, const Entry& after) {
  const std::optional<DeclaredStream> old = StreamOf(before);
  const std::optional<DeclaredStream> next = StreamOf(after);
  // An age of 0 stands for the longest.
  return old && next &&
         (next->max_bytes < old->max_bytes || next->max_age_seconds - 1 < old->max_age_seconds - 1);
}

void WarnOfRetypedFields(const config::PayloadFormat& before, const config::PayloadFormat& after,
                         std::vector<std::string>* warnings) {
  if (before.name != after.name || before == after) return;
  const rules::Schema old_schema = rules::Format(before.spec()).schema();
  const rules::Schema new_schema = rules::Format(after.spec()).schema();
  if (old_schema == nullptr || new_schema == nullptr) return;
  for (const std::string& change : rules::RetypedFields(old_schema, new_schema)) {
    warnings->push_back(
        absl::StrCat("format '", after.name, "': ", change,
                     "; queued messages and older devices still have the old type"));
  }
}

}  // namespace

bool Step::EndangersBacklog() const {
  if (!before || !after) return ends_sessions;
  const auto changes = [this](const char* field) {
    return before->Field(field) != after->Field(field);
  };
  if (after->kind == "queues") return changes("from");
  if (after->kind == "streams") return Shortens(*before, *after);
  return after->kind == "connectors" && (changes("type") || changes("target") || changes("host"));
}

absl::StatusOr<std::vector<Step>> PlanSteps(const config::Config& files,
                                            const std::vector<Entry>& stored, const Wish& wish) {
  ByKey by_key;
  for (const Entry& entry : stored)
    by_key[entry.key()] = entry;
  const std::set<std::string> in_files = KeysOfDefinitions(files);
  std::set<std::string> wanted;
  std::vector<Step> steps;
  for (const Entry& entry : wish.wanted) {
    if (in_files.contains(entry.key()))
      return absl::FailedPreconditionError(entry.key() +
                                           " is in the nodes' files; change it there");
    wanted.insert(entry.key());
    ASSIGN_OR_RETURN(std::optional<Step> step, PlanPut(entry, by_key, wish));
    if (!step) continue;
    RETURN_IF_ERROR(CheckNewSql(*step));
    steps.push_back(*std::move(step));
  }
  for (const auto& [key, entry] : by_key) {
    const bool pruned = wish.prune && entry.owner == wish.owner && !wanted.contains(key);
    if (entry.deleted || !(pruned || (wish.unwanted && wish.unwanted->key() == key))) continue;
    RETURN_IF_ERROR(CheckOwner(entry, wish));
    steps.push_back({entry, std::nullopt, entry.has_sessions() && !in_files.contains(key)});
  }
  RETURN_IF_ERROR(CheckResult(files, std::move(by_key), steps));
  return steps;
}

std::vector<std::string> WarningsOfFormatChanges(const config::Config& files,
                                                 const std::vector<Entry>& stored,
                                                 const std::vector<Entry>& wanted) {
  ByKey old_entries;
  for (const Entry& entry : stored)
    old_entries[entry.key()] = entry;
  ByKey new_entries = old_entries;
  for (const Entry& entry : wanted)
    new_entries[entry.key()] = entry;
  const auto is_format = [](const auto& each) { return each.second.kind == "formats"; };
  if (files.formats.empty() && std::ranges::none_of(new_entries, is_format)) return {};
  const config::Config before = WithFormats(files, old_entries);
  const config::Config after = WithFormats(files, new_entries);
  std::vector<std::string> warnings = config::WarningsOfFormats(after);
  for (const std::string& known : config::WarningsOfFormats(before))
    std::erase(warnings, known);
  for (const config::PayloadFormat& old_format : before.formats) {
    for (const config::PayloadFormat& format : after.formats)
      WarnOfRetypedFields(old_format, format, &warnings);
  }
  return warnings;
}

void AddSteps(const std::vector<Step>& steps, const catalog::Table& table, catalog::Batch* batch) {
  if (!steps.empty()) BeginBatch(table, batch);
  for (const Step& step : steps) {
    if (step.after) {
      PutEntry(*step.after, batch);
    } else if (step.ends_sessions) {
      PutEntry({.kind = step.entry().kind, .name = step.entry().name, .deleted = true}, batch);
    } else {
      EraseEntry(step.entry(), batch);
    }
  }
}

}  // namespace skein::definitions

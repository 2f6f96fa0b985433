// What a connector's `select` makes of one message (docs/rules.md).
//
// Purpose: turns the rows of a rules::Query into messages. For `type: republish` it also keeps
// them inside `publish_to`, gives each an id, and ends loops. Thread: one at a time. Limits: those
// of the query, kMaxAddedBytes, and what one message may spread to through several rules.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/connectors/spec.h"
#include "broker/connectors/target.h"
#include "broker/rules/query.h"

namespace skein::connectors {

class Rule {
 public:
  static constexpr std::string_view kIdProperty = "skeinmq-id";
  // So much larger than their message may its rows be together.
  static constexpr size_t kMaxAddedBytes = 8u << 20;
  // A result that other rules may read says how far its original has spread: the product of rows
  // and readers along its way, and that of the readers within cycles (docs/adr/0050).
  static constexpr std::string_view kSpreadProperty = "skeinmq-spread";
  static constexpr uint64_t kMaxSpread = 100'000;
  static constexpr uint64_t kMaxCycleSpread = 32;

  // `spec` outlives the rule. names_missing: see rules::FieldNotes.
  explicit Rule(const Spec& spec, bool names_missing = false);

  // A mistake in `select` or `publish_to`. The error begins with the field.
  absl::Status Check() const;
  // Returns all rows, or the reason why the message is a dead letter.
  absl::StatusOr<Batch> Apply(const Delivery& delivery, rules::FieldNotes* notes = nullptr,
                              const rules::Format* format = nullptr);
  std::vector<std::string> Warnings() const { return query_.Warnings(); }

 private:
  // The rules that a message has come through.
  struct Trail {
    int rules = 0;
    bool has_this_rule = false;
    uint64_t spread = 1;
    uint64_t cycle_spread = 1;
  };

  bool republishes() const { return spec_.type == Type::kRepublish; }
  Trail TrailOf(const mqtt::Message& message) const;
  // Makes the spread that of the rows.
  absl::Status Spread(size_t rows, Trail* trail) const;
  absl::Status CheckRow(const rules::Row& row, std::string_view topic) const;
  std::string PropertiesFor(const rules::Row& row, const Delivery& numbered, Trail trail) const;

  const Spec& spec_;
  const bool names_missing_;
  const std::string mark_;  // its value of BridgeRoutes::kVia
  rules::Query query_;
};

}  // namespace skein::connectors

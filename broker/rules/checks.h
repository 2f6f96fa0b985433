// Conditions that the messages of some topics must meet (docs/rules.md).
//
// Purpose: a message is checked where it enters the broker: in PublishHandler, EdgeRouter, Wills
// and OperatorDesk. Thread: each shard has a Checker; the copies of a Check share its counter.
// Limits: kMaxChecks; those of Query for each.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/rules/formats/formats.h"
#include "broker/rules/query.h"

namespace skein::rules {

inline constexpr size_t kMaxChecks = 100;
inline constexpr std::array<std::string_view, 2> kCheckActions = {"count", "refuse"};

struct Check {
  std::string name;
  std::vector<std::string> topics;
  std::string require;
  bool refuses = true;
  std::shared_ptr<std::atomic<uint64_t>> failures = std::make_shared<std::atomic<uint64_t>>(0);

  std::string_view action() const { return kCheckActions[refuses ? 1 : 0]; }
  bool operator==(const Check&) const = default;
};
using Checks = std::vector<Check>;

// Returns why the message does not meet the condition. The deletion of a retained message meets
// all.
absl::Status Require(Query* condition, const Input& input);

class Checker {
 public:
  struct Verdict {
    std::vector<const Check*> failed;  // valid until the next Set()
    bool refused = false;
    bool unjudged =
        false;        // the check that `why` names has met a limit, so the message may be valid
    std::string why;  // names a failed check; one that refuses, if there is one

    void Count() const;
  };

  void Set(const Checks& checks);
  void set_formats(const Formats& formats) { formats_ = formats; }
  bool any() const { return !entries_.empty(); }
  // covering: the positions of the checks that name the message's topic, ascending. Adds the cost
  // to *steps.
  Verdict Judge(std::span<const uint32_t> covering, Input input, uint64_t* steps);

 private:
  struct Entry {
    Check check;
    std::unique_ptr<Query> condition;  // prepared for the first message
  };

  std::vector<Entry> entries_;
  Formats formats_;
};

}  // namespace skein::rules

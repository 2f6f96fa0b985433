// Asking all shards of the node at once.
//
// Purpose: a question or an order to each shard, answered together. Thread: any of the API's; the
// functions that are given run on the shards' threads, and what they use has to outlive an asker
// who gave up: so it is shared. Limits: kShardsMs for all of them. Errors: Unavailable.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "broker/admin/cluster/node.h"
#include "broker/base/status.h"
#include "broker/shard/node/broker.h"

namespace skein::admin {

inline constexpr TimeMs kShardsMs = 1'500;

// Waits for questions that were asked already.
inline absl::Status AwaitAll(const std::vector<std::shared_ptr<inspect::Question>>& questions) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kShardsMs);
  bool all = true;
  for (const auto& question : questions) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        end - std::chrono::steady_clock::now());
    all &= question->Await(std::max<TimeMs>(left.count(), 0));
  }
  return all ? absl::OkStatus()
             : absl::UnavailableError("the node is too busy to answer; try again");
}

// One Scan a shard, made from the query; `step(scan, core)` runs until nothing is left of it.
// running: as BrokerSource has it.
template <typename Scan, typename Query, typename Step>
absl::StatusOr<std::vector<std::shared_ptr<Scan>>> AskShards(
    const absl::StatusOr<shard::Broker*>& running, const Query& query, Step step) {
  if (!running.ok()) return running.status();
  shard::Broker* const broker = *running;
  std::vector<std::shared_ptr<Scan>> scans;
  std::vector<std::shared_ptr<inspect::Question>> questions;
  for (ShardId id = 0; id < broker->shards(); ++id) {
    auto scan = std::make_shared<Scan>(query);
    scans.push_back(scan);
    questions.push_back(std::make_shared<inspect::Question>(
        [scan, step](shard::Core* core) { return std::invoke(step, scan.get(), core); }));
    if (!broker->Ask(id, questions.back())) {
      for (const auto& asked : questions)
        asked->Await(0);  // nobody waits for them
      return absl::UnavailableError("too many questions wait already; try again");
    }
  }
  RETURN_IF_ERROR(AwaitAll(questions));
  return scans;
}

// Calls ask(Core*) once on each shard. Returns the first answer that is not empty, or `otherwise`.
template <typename T, typename Ask>
absl::StatusOr<T> FindOnShards(const absl::StatusOr<shard::Broker*>& broker, Ask ask,
                               absl::Status otherwise) {
  const auto answers = AskShards<std::optional<T>>(
      broker, std::nullopt, [ask](std::optional<T>* answer, shard::Core* core) {
        *answer = ask(core);
        return inspect::Question::Left::kNothing;
      });
  if (!answers.ok()) return answers.status();
  for (const auto& answer : *answers) {
    if (*answer) return **answer;
  }
  return otherwise;
}

// For scans with Step(state).
template <typename Scan>
inspect::Question::Left StepScan(Scan* scan, shard::Core* core) {
  return scan->Step(core->state()) ? inspect::Question::Left::kNothing
                                   : inspect::Question::Left::kMore;
}

template <typename Scan, typename Query>
absl::StatusOr<std::vector<std::shared_ptr<Scan>>> ScanShards(
    const absl::StatusOr<shard::Broker*>& broker, const Query& query) {
  return AskShards<Scan>(broker, query, &StepScan<Scan>);
}

// The rows of all shards in order, and whether there are more than `limit`.
template <typename List, typename Scans, typename Less>
List MergeRows(const Scans& scans, size_t limit, Less less) {
  List all;
  for (const auto& scan : scans) {
    List part = scan->Take();
    all.more |= part.more;
    std::move(part.rows.begin(), part.rows.end(), std::back_inserter(all.rows));
  }
  std::sort(all.rows.begin(), all.rows.end(), less);
  all.more |= all.rows.size() > limit;
  all.rows.resize(std::min(all.rows.size(), limit));
  return all;
}

}  // namespace skein::admin

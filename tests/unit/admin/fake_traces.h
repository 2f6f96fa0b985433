// The traces of a node, as a test wants them. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/traces/traces.h"

namespace skein::admin {

class FakeTraces final : public Traces {
 public:
  TimeMs Now() override { return 1'000'000; }
  absl::StatusOr<shard::inspect::Explanation> Explain(
      const shard::inspect::ExplainQuery& query) override {
    asked = query;
    return explanation;
  }
  absl::Status StartTrace(const trace::Spec& spec) override {
    if (!answer.ok()) return answer;
    started.push_back(spec);
    return book.Add(spec, Now());
  }
  bool EndTrace(const std::string& id) override { return book.Remove(id); }
  std::optional<trace::Reading> ReadTrace(const std::string& id, uint64_t after,
                                          size_t most) override {
    return book.Read(id, after, most, Now());
  }
  std::vector<trace::Spec> All() override { return book.All(); }
  std::string NewTraceId() override { return "new"; }
  absl::StatusOr<trace::TopicChanges> WatchTopics(const std::string&, uint64_t) override {
    return trace::TopicChanges();
  }
  absl::StatusOr<trace::FeedPage> ReadFeed(const std::string&, std::optional<uint64_t>,
                                           const trace::FeedMarks&) override {
    return trace::FeedPage();
  }

  absl::Status answer;
  shard::inspect::ExplainQuery asked;
  shard::inspect::Explanation explanation;
  std::vector<trace::Spec> started;
  trace::Book book;
};

}  // namespace skein::admin

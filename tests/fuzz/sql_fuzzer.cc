// The first line of the input is SQL, and the rest is a payload. It runs as a rule and as a check.
#include <cstdint>
#include <string_view>

#include "broker/base/check.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/rule.h"
#include "broker/routing/topic.h"
#include "broker/rules/checks.h"

namespace skein::connectors {
namespace {

// The first run also pays for memory that SQLite keeps, so only a budget may decide differently.
void FuzzRule(std::string_view sql, const mqtt::MessagePtr& message) {
  const Spec spec{
      .name = "r", .type = Type::kRepublish, .select = std::string(sql), .publish_to = {"out/+"}};
  Rule rule(spec);
  const absl::StatusOr<Batch> first = rule.Apply({message});
  const absl::StatusOr<Batch> again = rule.Apply({message});
  if (absl::IsResourceExhausted(first.status()) || absl::IsResourceExhausted(again.status()))
    return;
  SKEIN_CHECK(first.status() == again.status());
  if (!first.ok()) return;
  SKEIN_CHECK(first->size() == again->size() && first->size() <= rules::kMaxRows);
  for (size_t i = 0; i < first->size(); ++i) {
    const mqtt::Message& row = *(*first)[i].message;
    SKEIN_CHECK(ObjectionToTopic(row.topic()) == nullptr);
    SKEIN_CHECK(routing::TopicMatchesFilter(row.topic(), "out/+"));
    SKEIN_CHECK(row.payload() == (*again)[i].message->payload());
    SKEIN_CHECK(row.properties() == (*again)[i].message->properties());
  }
}

void FuzzSql(std::string_view input) {
  const std::string_view sql = input.substr(0, input.find('\n'));
  std::string properties;
  mqtt::AppendUserProperty("unit", "C", &properties);
  const mqtt::Message::Init init{"out/a", properties, input.substr(input.find('\n') + 1)};
  const mqtt::Origin origin{"device", "user"};
  FuzzRule(sql, mqtt::Message::Make(init, origin));
  rules::Query condition(rules::Query::Kind::kCondition, sql);
  const bool met = rules::Require(&condition, {init, origin}).ok();
  SKEIN_CHECK(!met || condition.status().ok());
}

}  // namespace
}  // namespace skein::connectors

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::connectors::FuzzSql({reinterpret_cast<const char*>(data), size});
  return 0;
}

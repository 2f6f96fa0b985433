#include "broker/server/config/definition_rules.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "broker/connectors/rule_graph.h"
#include "broker/rules/query.h"
#include "broker/server/config/formats.h"

namespace skein::config {
namespace {

void CheckDeclaredQueues(const Config& config, Problems* problems) {
  if (config.queues.size() > kMaxDeclaredQueues)
    problems->errors.push_back("queues: more than " + std::to_string(kMaxDeclaredQueues));
  std::set<std::string> names;
  for (const DeclaredQueue& queue : config.queues) {
    if (!queue.name.empty() && !names.insert(queue.name).second)
      problems->errors.push_back("queues: the name '" + queue.name + "' is given twice");
  }
  if (!config.queues.empty() && config.data_dir.empty())
    problems->warnings.push_back("queues: without data_dir, a restart loses their jobs");
}

// A client picks its own client id, and with a rule that refuses could hold up other publishers.
void CheckQueueRules(const Config& config, Problems* problems) {
  for (size_t i = 0; i < config.queue_rules.size(); ++i) {
    const QueueRule& rule = config.queue_rules[i];
    if (rule.when_full != WhenFull::kRefuse || rule.client_id.empty() || !rule.user_name.empty() ||
        config.user_name_is_client_id)
      continue;
    problems->warnings.push_back("queue_rules[" + std::to_string(i) +
                                 "]: any client that takes the client id '" + rule.client_id +
                                 "' can have publishers refused; add user_name");
  }
}

void CheckTopicMetrics(const Config& config, Problems* problems) {
  constexpr size_t kMaxFilters = 100;
  if (config.topic_metrics.size() > kMaxFilters)
    problems->errors.push_back(absl::StrCat("topic_metrics: more than ", kMaxFilters));
  std::set<std::string> filters;
  for (const TopicMetric& each : config.topic_metrics) {
    if (!each.filter.empty() && !filters.insert(each.filter).second)
      problems->errors.push_back("topic_metrics: the filter '" + each.filter + "' is given twice");
  }
}

void CheckTargets(const Config& config, Problems* problems) {
  std::set<std::string> names;
  for (const connectors::Spec& target : config.targets) {
    if (!names.insert(target.name).second)
      problems->errors.push_back("targets: the name '" + target.name + "' is given twice");
    if (target.type == connectors::Type::kRepublish)
      problems->errors.push_back("targets '" + target.name + "': a rule needs no target");
  }
}

void ReviewFilters(const std::string& place, const std::vector<std::string>& filters,
                   Problems* problems) {
  for (const std::string& filter : filters) {
    if (filter.find(',') != std::string::npos)
      problems->warnings.push_back(absl::StrCat(
          place, "'", filter, "' is one filter with a comma; write several as [a, b]"));
  }
}

void ReviewSql(const std::string& place, const rules::Query& query, Problems* problems) {
  for (const std::string& warning : query.Warnings())
    problems->warnings.push_back(place + warning);
}

void RefuseSqlMistakes(const Config& config, Problems* problems) {
  using Kind = rules::Query::Kind;
  const auto check = [problems](const std::string& place, Kind kind, const std::string& sql) {
    if (const absl::Status mistake = rules::Query(kind, sql).Mistake(); !mistake.ok())
      problems->errors.push_back(absl::StrCat(place, mistake.message()));
  };
  for (const connectors::Spec& spec : config.connectors) {
    if (!spec.select.empty())
      check("connector '" + spec.name + "': select: ", Kind::kSelect, spec.select);
  }
  for (const PayloadCheck& each : config.checks)
    check("check '" + each.name + "': require: ", Kind::kCondition, each.require);
}

}  // namespace

void ReviewDefinitions(const Config& config, Problems* problems) {
  using Kind = rules::Query::Kind;
  for (const connectors::Spec& spec : config.connectors) {
    const std::string place = "connector '" + spec.name + "': ";
    if (spec.type != connectors::Type::kKafkaConsumer)
      ReviewFilters(place + "from: ", spec.from, problems);
    ReviewFilters(place + "publish_to: ", spec.publish_to, problems);
    if (!spec.select.empty()) ReviewSql(place + "select: ", {Kind::kSelect, spec.select}, problems);
  }
  for (const PayloadCheck& check : config.checks) {
    const std::string place = "check '" + check.name + "': ";
    ReviewFilters(place + "topics: ", check.topics, problems);
    ReviewSql(place + "require: ", {Kind::kCondition, check.require}, problems);
  }
  for (const DeclaredStream& stream : config.streams)
    ReviewFilters("stream '" + stream.name + "': from: ", stream.from, problems);
  for (const PayloadFormat& format : config.formats)
    ReviewFilters("format '" + format.name + "': topics: ", format.topics, problems);
}

bool IsDefinitionKind(std::string_view key) {
  return std::ranges::count(kDefinitionKinds, key) > 0;
}

bool FitsDefinitionsFile(const Field& key) {
  return IsDefinitionKind(key.name) || key.name == "targets" || key.name == "topic_limits" ||
         key.name == "topic_metrics" || key.name == "queue_rules" || key.name == "auto_subscribe" ||
         key.name == "presence.events" || key.name == "log.level" || key.name == "bans" ||
         (key.reloads && (key.name.starts_with("limits.") || key.name.starts_with("security.")));
}

bool FitsTrustedFile(const Field& key) {
  return key.name == "listeners" || (key.reloads && !key.name.starts_with("definitions_"));
}

void CheckDefinitions(const Config& config, Problems* problems) {
  CheckDeclaredQueues(config, problems);
  CheckQueueRules(config, problems);
  CheckTopicMetrics(config, problems);
  RefuseSqlMistakes(config, problems);
  if (!problems->errors.empty()) return;
  CheckTargets(config, problems);
  CheckStreams(config, problems);
  ReviewDefinitions(config, problems);
  for (std::string& warning : WarningsOfFormats(config))
    problems->warnings.push_back(std::move(warning));
  const connectors::RuleGraph graph(config.connectors);
  for (const std::vector<std::string>& cycle : graph.Cycles())
    problems->warnings.push_back("connectors: " + connectors::DescribeCycle(cycle));
  if (const auto source = graph.LargestSource(); source.results > connectors::kManyResults)
    problems->warnings.push_back("connectors: " + connectors::DescribeSource(source));
}

std::string PlaceOfRecord(const Config& config, const std::string& file, const Origins& origins,
                          const std::string& record) {
  const auto found = origins.find(record);
  if (found == origins.end()) return file;
  const std::string& origin = found->second;
  return (origin.starts_with("file:") ? file : config.definitions_file) +
         origin.substr(origin.find(':'));
}

}  // namespace skein::config

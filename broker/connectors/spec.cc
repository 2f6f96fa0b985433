#include "broker/connectors/spec.h"

#include "absl/algorithm/container.h"
#include "broker/base/read_file.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/statement.h"
#include "broker/connectors/template.h"
#include "broker/routing/topic.h"

namespace skein::connectors {
namespace {

absl::Status Resolve(const ReadSecret& read, std::string* text, Spec* spec) {
  constexpr std::string_view kOpen = "${secret:";
  for (size_t at = text->find(kOpen); at != text->npos; at = text->find(kOpen, at)) {
    const size_t end = text->find('}', at);
    const std::string name = text->substr(at + kOpen.size(), end - at - kOpen.size());
    if (end == text->npos || name.empty() || name[0] == '.' || name.find('/') != name.npos)
      return absl::InvalidArgumentError("${secret:NAME} needs the name of a file in secrets_dir");
    const absl::StatusOr<std::string> secret = read(name);
    if (!secret.ok()) return secret.status();
    text->replace(at, end + 1 - at, *secret);
    at += secret->size();
    spec->secrets.push_back(*secret);
  }
  return absl::OkStatus();
}

}  // namespace

std::pair<std::string, std::string> SplitLine(std::string_view line) {
  const size_t colon = line.find(": ");
  if (colon == line.npos) return {};
  return {std::string(line.substr(0, colon)), std::string(line.substr(colon + 2))};
}

bool WantsOrigin(const Spec& spec) {
  const auto names_it = [](const std::string& text) {
    const absl::StatusOr<Template> parsed = Template::Parse(text);
    return parsed.ok() && parsed->names_origin();
  };
  if (spec.type == Type::kKafkaConsumer) return false;
  if (spec.type == Type::kRepublish || Mentions(spec.select, "client_id") ||
      Mentions(spec.select, "username"))
    return true;
  return spec.publisher || Mentions(spec.sql, "client_id") || Mentions(spec.sql, "username") ||
         names_it(spec.topic) || names_it(spec.key) || names_it(spec.payload) ||
         (spec.type == Type::kKafka && absl::c_any_of(spec.headers, names_it));
}

std::vector<std::string> OriginFilters(const std::vector<Spec>& specs) {
  std::vector<std::string> filters;
  for (const Spec& spec : specs) {
    if (!WantsOrigin(spec)) continue;
    for (const std::string& from : spec.from)
      filters.emplace_back(routing::ParseFilter(from).topic_filter);
  }
  return filters;
}

QueueRules WithConnectorRules(QueueRules rules, const std::vector<Spec>& specs) {
  for (const Spec& spec : specs) {
    rules.push_back({.client_id = QueueIdOf(spec.name),
                     .when_full = spec.when_full,
                     .queue_qos0 = spec.queue_qos0,
                     .of_connector = true,
                     .republishes = spec.type == Type::kRepublish,
                     .bridges = spec.type == Type::kMqtt,
                     .delay_ms = spec.delay_ms});
  }
  return rules;
}

bool Subscribes(const Spec& spec, std::string_view topic) {
  return absl::c_any_of(spec.from, [topic](const std::string& from) {
    return routing::TopicMatchesFilter(topic, routing::ParseFilter(from).topic_filter);
  });
}

ReadSecret SecretsIn(const std::string& folder) {
  return [folder](const std::string& name) -> absl::StatusOr<std::string> {
    if (folder.empty())
      return absl::InvalidArgumentError("${secret:" + name + "} needs secrets_dir");
    return skein::ReadLine(folder + "/" + name);
  };
}

absl::Status ResolveSecrets(const ReadSecret& read, Spec* spec) {
  absl::Status status = Resolve(read, &spec->username, spec);
  status.Update(Resolve(read, &spec->password, spec));
  for (Lines* lines : {&spec->url, &spec->headers, &spec->signing_secret, &spec->properties}) {
    for (std::string& line : *lines)
      status.Update(Resolve(read, &line, spec));
  }
  return status;
}

}  // namespace skein::connectors

#include "broker/connectors/io/workers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/connectors/bridge.h"
#include "broker/connectors/decoded_payloads.h"
#include "broker/connectors/io/http_target.h"
#include "broker/connectors/io/kafka_source.h"
#include "broker/connectors/io/kafka_target.h"
#include "broker/connectors/io/postgres_target.h"
#include "broker/connectors/io/tcp_link.h"
#include "broker/connectors/io/threaded_channel.h"
#include "broker/connectors/republisher.h"
#include "broker/connectors/sink.h"
#include "broker/connectors/stalled.h"
#include "broker/mqtt/utf8.h"
#include "broker/net/tls_transport.h"

namespace skein::connectors {
namespace {

absl::Status CheckBridge(const Spec& spec) {
  for (const std::string* text : {&spec.client_id, &spec.username, &spec.password}) {
    if (text->size() > UINT16_MAX || (text != &spec.password && !mqtt::IsUtf8(*text)))
      return absl::InvalidArgumentError(
          "client_id, username, password: allowed: texts of up to 65535 bytes");
  }
  const BridgeRoutes routes(spec);
  if (!spec.v5 && !spec.try_private && routes.NeedsNoLocal())
    return absl::InvalidArgumentError(
        "topics: what goes out would come back; that needs version 5 or try_private");
  if (!spec.v5 && spec.retained_from != RetainedFrom::kRemote &&
      !routes.Subscriptions(true).empty())
    return absl::InvalidArgumentError(
        "retained_from: with version 3.1.1 the remote broker always sends its own");
  return TcpLink::Check(spec);
}

absl::Status CheckTemplates(const Spec& spec) {
  std::vector<std::pair<std::string, std::string>> all = {
      {"topic", spec.topic}, {"key", spec.key}, {"payload", spec.payload}};
  for (const std::string& line : spec.type == Type::kKafka ? spec.headers : Lines())
    all.emplace_back("headers", SplitLine(line).second);
  for (const auto& [field, text] : all) {
    if (const auto parsed = Template::Parse(text); !parsed.ok())
      return absl::InvalidArgumentError(absl::StrCat(field, ": ", parsed.status().message()));
  }
  if (spec.type == Type::kKafka && Template::Parse(spec.topic)->constant() &&
      !IsKafkaTopic(absl::StrReplaceAll(spec.topic, {{"/", "."}})))
    return absl::InvalidArgumentError(
        "topic: allowed: up to 249 of letters, digits, '.', '_' and '-'");
  return absl::OkStatus();
}

absl::Status CheckFrom(const Spec& spec) {
  const bool kafka = spec.type == Type::kKafkaConsumer;
  for (const std::string& from : spec.from) {
    if (kafka ? IsKafkaTopic(from) || from.starts_with('^')
              : IsFilter(from) && auth::ClientMayRead(from))
      continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "from: got '", from,
        "'; allowed: ", kafka ? "a Kafka topic, or ^ and a regular expression" : "a topic filter"));
  }
  return absl::OkStatus();
}

// A webhook shows the body for each row, and other connectors the topic and the payload.
Trial TryRows(const Spec& spec, const absl::StatusOr<Batch>& rows) {
  if (!rows.ok()) return {{Verdict::kInvalid, std::string(rows.status().message())}};
  Trial trial{.result = {}, .rows = rows->size()};
  std::string lines;
  for (const Delivery& row : *rows) {
    if (spec.type == Type::kHttp) {
      Trial one = HttpTarget(spec).Try(row);
      if (!one.body) return one;
      lines += *one.body;
    } else {
      lines.append(row.message->topic()).append(" ").append(row.message->payload());
    }
    lines += '\n';
  }
  trial.body = std::move(lines);
  if (rows->empty()) trial.warnings.emplace_back("`select` gives no rows for this message");
  return trial;
}

Trial TryRule(const Spec& spec, const Delivery& delivery, const rules::Formats& formats) {
  Rule rule(spec);
  rules::FieldNotes notes;
  absl::StatusOr<Batch> rows = rule.Apply(delivery, &notes, formats.Of(delivery.message->ToInit()));
  if (rows.ok() && ReadsJson(spec) && !rows->empty()) {
    const auto decoded = DecodeRow(formats, *delivery.message, *delivery.message);
    for (Delivery& row : *rows)
      row.decoded = row.message->payload() == delivery.message->payload() ? decoded : nullptr;
  }
  Trial trial = TryRows(spec, rows);
  for (const std::vector<std::string>& texts : {rule.Warnings(), notes.mistyped})
    trial.warnings.insert(trial.warnings.end(), texts.begin(), texts.end());
  return trial;
}

Trial TryDelivery(const Spec& spec, Delivery delivery, const rules::Formats& formats) {
  if (!spec.select.empty()) return TryRule(spec, delivery, formats);
  if (ReadsJson(spec)) delivery.decoded = DecodeRow(formats, *delivery.message, *delivery.message);
  return spec.type == Type::kPostgres ? PostgresTarget(spec).Try(delivery)
                                      : HttpTarget(spec).Try(delivery);
}

}  // namespace

absl::Status CheckSpec(const Spec& spec) {
  if (spec.cert_file.empty() != spec.key_file.empty())
    return absl::InvalidArgumentError("cert_file and key_file go together");
  // QoS 0 would overtake the queue, and then hold up messages that are due earlier.
  if (spec.delay_ms > 0 && !spec.queue_qos0)
    return absl::InvalidArgumentError("delay: it needs queue_qos0");
  absl::Status status = CheckFrom(spec);
  if (!spec.select.empty()) status.Update(Rule(spec).Check());
  if (spec.type == Type::kRepublish) return status;
  status.Update(CheckTemplates(spec));
  const bool kafka = spec.type == Type::kKafka || spec.type == Type::kKafkaConsumer;
  if (!kafka && !(spec.ca_file + spec.cert_file).empty())
    status.Update(net::MakeClientTransport({spec.ca_file, spec.cert_file, spec.key_file}, -1, "any")
                      .status());
  if (!status.ok()) return status;
  if (kafka) return KafkaClient::Check(spec);
  if (spec.type == Type::kPostgres) return PostgresTarget::Check(spec);
  return spec.type == Type::kMqtt ? CheckBridge(spec) : HttpTarget::Check(spec);
}

std::vector<std::string> SpecWarnings(const Spec& spec) {
  if (spec.type == Type::kHttp) return HttpTarget::Warnings(spec);
  if (spec.type == Type::kPostgres) return PostgresUrlWarnings(spec);
  return {};
}

std::unique_ptr<Worker> MakeWorker(const Spec& spec, LocalSessions* local, net::EventLoop* loop,
                                   SentRows* sent_rows, TenantCheck check_tenant) {
  const auto wake = [loop] { loop->Wake(); };
  if (!spec.flaw.empty()) return std::make_unique<Stalled>(spec, &local->tally());
  if (spec.type == Type::kRepublish)
    return std::make_unique<Republisher>(spec, local, sent_rows, std::move(check_tenant));
  if (spec.type == Type::kMqtt)
    return std::make_unique<Bridge>(spec, local, std::make_unique<TcpLink>(spec, loop));
  if (spec.type == Type::kKafkaConsumer)
    return std::make_unique<Intake>(spec, local, std::make_unique<KafkaSource>(spec, wake));
  const bool kafka = spec.type == Type::kKafka;
  const auto make_target = [&]() -> std::unique_ptr<Target> {
    if (kafka) return std::make_unique<KafkaTarget>(spec);
    if (spec.type == Type::kPostgres) return std::make_unique<PostgresTarget>(spec);
    return std::make_unique<HttpTarget>(spec);
  };
  std::vector<std::unique_ptr<Channel>> channels;
  while (channels.size() < (kafka ? 1 : spec.concurrency)) {
    const bool greets = spec.type == Type::kPostgres && channels.empty();
    channels.push_back(std::make_unique<ThreadedChannel>(make_target(), wake, greets));
  }
  const size_t batch = spec.format == Format::kRaw ? 1 : spec.batch;
  return std::make_unique<Sink>(spec, local, std::move(channels), kafka ? spec.window : batch);
}

absl::StatusOr<Trial> TryMessage(Spec spec, mqtt::MessagePtr message,
                                 const rules::Formats& formats) {
  if (!spec.flaw.empty()) return absl::FailedPreconditionError(spec.flaw);
  if (spec.type != Type::kPostgres && spec.type != Type::kHttp && spec.select.empty())
    return absl::FailedPreconditionError(
        "only connectors of type postgres or http can be tried, and those with `select`");
  spec.timeout_ms = std::min(spec.timeout_ms, kTrialMs);
  if (!WantsOrigin(spec)) message = message->From({});
  const Delivery delivery{.message = message, .id_salt = 1};
  Trial trial = TryDelivery(spec, delivery, formats);
  if (!Subscribes(spec, message->topic()))
    trial.warnings.emplace_back(
        "no filter of `from` matches the topic: the connector would not get it");
  return trial;
}

}  // namespace skein::connectors

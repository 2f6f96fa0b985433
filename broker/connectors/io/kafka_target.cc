#include "broker/connectors/io/kafka_target.h"

#include <algorithm>
#include <chrono>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "broker/mqtt/client_codec.h"

namespace skein::connectors {
namespace {

constexpr int kFlushMs = 200;

void NoteReport(rd_kafka_t*, const rd_kafka_message_t* record, void*) {
  *static_cast<rd_kafka_resp_err_t*>(record->_private) = record->err;
}

}  // namespace

bool IsKafkaTopic(std::string_view name) {
  return !name.empty() && name.size() <= 249 && name != "." && name != ".." &&
         absl::c_all_of(name, [](char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
         });
}

KafkaTarget::KafkaTarget(const Spec& spec)
    : spec_(spec),
      topic_(Template::Parse(spec.topic).value()),
      key_(Template::Parse(spec.key).value()),
      payload_(Template::Parse(spec.payload).value()) {
  for (const std::string& line : spec.headers) {
    const auto [name, value] = SplitLine(line);
    headers_.emplace_back(name, Template::Parse(value).value());
  }
}

absl::Status KafkaTarget::AddHeaders(Values* values, rd_kafka_headers_t* headers) const {
  const auto add = [headers](std::string_view name, std::string_view value) {
    rd_kafka_header_add(headers, name.data(), std::ssize(name), value.data(), std::ssize(value));
  };
  const mqtt::Message& message = *values->delivery().message;
  add("mqtt.topic", message.topic());
  add("mqtt.id", IdOf(values->delivery()));
  const mqtt::Origin origin = spec_.publisher ? message.origin() : mqtt::Origin();
  if (origin.known()) add("mqtt.client_id", origin.client_id);
  if (!origin.user_name.empty()) add("mqtt.username", origin.user_name);
  for (const auto& [name, text] : headers_) {
    const absl::StatusOr<std::string> value = text.Render(values);
    if (!value.ok()) return value.status();
    add(name, *value);
  }
  const mqtt::Properties properties = mqtt::PropertiesOf(message);
  if (!properties.content_type.empty()) add("content-type", properties.content_type);
  // A publisher cannot forge those above.
  mqtt::ForEachUserProperty(properties, [&](std::string_view name, std::string_view value) {
    if (!name.starts_with("mqtt.") &&
        absl::c_none_of(headers_, [&](const auto& each) { return each.first == name; }))
      add(name, value);
  });
  return absl::OkStatus();
}

absl::Status KafkaTarget::Produce(const Delivery& delivery, rd_kafka_resp_err_t* report) {
  const bool tombstone = delivery.message->retain() && delivery.message->payload().empty();
  Values values(delivery, tombstone);
  absl::StatusOr<std::string> topic = topic_.Render(&values);
  absl::StatusOr<std::string> key = key_.Render(&values);
  absl::StatusOr<std::string> payload = tombstone ? std::string() : payload_.Render(&values);
  for (const auto* each : {&topic, &key, &payload}) {
    if (!each->ok()) return each->status();
  }
  std::replace(topic->begin(), topic->end(), '/', '.');
  if (!IsKafkaTopic(*topic))
    return absl::InvalidArgumentError("Kafka has no topic names like '" + *topic + "'");
  topics_.insert(*topic);
  std::unique_ptr<rd_kafka_headers_t, void (*)(rd_kafka_headers_t*)> headers(
      rd_kafka_headers_new(4), rd_kafka_headers_destroy);
  if (absl::Status status = AddHeaders(&values, headers.get()); !status.ok()) return status;
  // Empty keys would all go to one partition.
  const rd_kafka_resp_err_t error = rd_kafka_producev(
      client_.get(), RD_KAFKA_V_TOPIC(topic->c_str()), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
      RD_KAFKA_V_KEY((key->empty() ? nullptr : key->data()), key->size()),
      RD_KAFKA_V_VALUE((tombstone ? nullptr : payload->data()), payload->size()),
      RD_KAFKA_V_TIMESTAMP(delivery.message->received_at()), RD_KAFKA_V_HEADERS(headers.get()),
      RD_KAFKA_V_OPAQUE(report), RD_KAFKA_V_END);
  if (error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
    return absl::InvalidArgumentError("larger than the producer's message.max.bytes");
  if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
    (void)headers.release();  // the record has them
  } else {
    *report = error;
  }
  return absl::OkStatus();
}

Result KafkaTarget::Judge(rd_kafka_resp_err_t report) const {
  switch (report) {
    case RD_KAFKA_RESP_ERR_NO_ERROR:
      return {};
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
      if (topic_.constant())
        return {Verdict::kBadTarget, "topic " + spec_.topic + ": " + rd_kafka_err2str(report)};
      // The message has chosen the topic, and the answer is about that topic alone. Missing rights
      // may be those of the connector.
      if (report != RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED && spec_.max_refusals > 0)
        return {Verdict::kInvalid, rd_kafka_err2str(report)};
      [[fallthrough]];
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
#if RD_KAFKA_VERSION >= 0x02040000  // it was in a batch with an invalid one: Sink halves the batch
    case RD_KAFKA_RESP_ERR__INVALID_DIFFERENT_RECORD:
#endif
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
      return {Verdict::kRefused, rd_kafka_err2str(report)};
    default:
      break;
  }
  Result result = KafkaTrouble(report, rd_kafka_err2str(report));
  // The lower codes are librdkafka's own; the others are Kafka's answer to these records.
  result.ambiguous = result.verdict == Verdict::kLater && report > RD_KAFKA_RESP_ERR__END;
  return result;
}

Result KafkaTarget::Flush() {
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + std::chrono::milliseconds(spec_.timeout_ms);
  while (!cancelled_ && !client_.broken() && steady_clock::now() < deadline) {
    if (rd_kafka_flush(client_.get(), kFlushMs) == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
  }
  if (Result known = client_.trouble(); !known.ok()) return known;
  return {Verdict::kLater,
          "no answer within the timeout of " + std::to_string(spec_.timeout_ms) + " ms"};
}

std::vector<Result> KafkaTarget::Send(const Batch& batch) {
  if (client_.get() == nullptr) {
    topics_.clear();
    if (const absl::Status opened = client_.Open(spec_, NoteReport); !opened.ok())
      return {batch.size(), {Verdict::kBadTarget, std::string(opened.message())}};
  }
  rd_kafka_poll(client_.get(), 0);  // complaints of the time in between are out of date
  client_.set_trouble({});
  std::vector<Result> results(batch.size());
  std::vector<rd_kafka_resp_err_t> reports(batch.size(), RD_KAFKA_RESP_ERR__IN_PROGRESS);
  for (size_t i = 0; i < batch.size(); ++i) {
    if (const absl::Status status = Produce(batch[i], &reports[i]); !status.ok())
      results[i] = {Verdict::kInvalid, std::string(status.message())};
    if (reports[i] == RD_KAFKA_RESP_ERR__QUEUE_FULL) break;  // nothing may overtake it
  }
  const Result flushed = Flush();
  bool replace = !flushed.ok() || topics_.size() > kMaxTopics;
  for (size_t i = 0; i < batch.size(); ++i) {
    const bool unanswered = !flushed.ok() && reports[i] == RD_KAFKA_RESP_ERR__IN_PROGRESS;
    if (results[i].ok()) results[i] = unanswered ? flushed : Judge(reports[i]);
    if (char why[256] = ""; results[i].verdict >= Verdict::kLater &&
                            rd_kafka_fatal_error(client_.get(), why, sizeof why))
      results[i] = {Verdict::kBadTarget, why};
    replace |= results[i].verdict >= Verdict::kLater;  // a new one asks anew which topics there are
  }
  if (replace) client_.Close();
  client_.set_trouble({});
  return results;
}

}  // namespace skein::connectors

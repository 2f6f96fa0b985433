#include "broker/connectors/io/kafka_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

constexpr const char* kCommitUnanswered = "Kafka does not answer a commit";

// What is no text in MQTT is written in hexadecimal digits; what is too long is left out.
void AddProperty(std::string_view name, const void* bytes, size_t size, std::string* block) {
  if (bytes == nullptr || name.size() > UINT16_MAX || !mqtt::IsUtf8(name)) return;
  std::string value(static_cast<const char*>(bytes), size);
  if (!mqtt::IsUtf8(value)) value = absl::BytesToHexString(value);
  if (value.size() <= UINT16_MAX) mqtt::AppendUserProperty(name, value, block);
}

Delivery DeliveryOf(const rd_kafka_message_t& record, TimeMs now) {
  std::string properties;
  mqtt::AppendUserProperty("kafka.partition", std::to_string(record.partition), &properties);
  mqtt::AppendUserProperty("kafka.offset", std::to_string(record.offset), &properties);
  AddProperty("kafka.key", record.key, record.key_len, &properties);
  if (record.payload == nullptr) mqtt::AppendUserProperty(kTombstoneProperty, "true", &properties);
  if (rd_kafka_headers_t* headers = nullptr; !rd_kafka_message_headers(&record, &headers)) {
    const char* name = nullptr;
    const void* value = nullptr;
    for (size_t i = 0, size = 0; !rd_kafka_header_get_all(headers, i, &name, &value, &size); ++i) {
      if (!std::string_view(name).starts_with("kafka."))
        AddProperty(name, value, size, &properties);
    }
  }
  const int64_t time = rd_kafka_message_timestamp(&record, nullptr);
  return {.message = mqtt::Message::Make(
              {.topic = rd_kafka_topic_name(record.rkt),
               .properties = properties,
               .payload = {static_cast<const char*>(record.payload), record.len},
               .received_at = time > 0 && time < now ? time : now}),
          .sequence =
              static_cast<uint64_t>(record.partition) << 48 | static_cast<uint64_t>(record.offset),
          .inbound = true};
}

}  // namespace

KafkaSource::KafkaSource(const Spec& spec, std::function<void()> wake)
    : spec_(spec), wake_(std::move(wake)) {
  client_.set_on_assigned([this](int partitions) { return OnAssigned(partitions); });
}

bool KafkaSource::Open() {
  Enter(Member::kReplacing);
  if (const absl::Status opened = client_.Open(spec_, nullptr); !opened.ok()) {
    client_.set_trouble({Verdict::kBadTarget, std::string(opened.message())});
    return false;
  }
  records_ = rd_kafka_queue_get_consumer(client_.get());
  answers_ = rd_kafka_queue_new(client_.get());
  for (rd_kafka_queue_t* queue : {records_, answers_})
    rd_kafka_queue_cb_event_enable(
        queue, [](rd_kafka_t*, void* self) { static_cast<KafkaSource*>(self)->wake_(); }, this);
  return Subscribe();
}

bool KafkaSource::Subscribe() {
  rd_kafka_topic_partition_list_t* const topics = rd_kafka_topic_partition_list_new(1);
  for (const std::string& topic : spec_.from)
    rd_kafka_topic_partition_list_add(topics, topic.c_str(), RD_KAFKA_PARTITION_UA);
  const rd_kafka_resp_err_t error = rd_kafka_subscribe(client_.get(), topics);
  rd_kafka_topic_partition_list_destroy(topics);
  if (error)
    client_.set_trouble({Verdict::kBadTarget, std::string("from: ") + rd_kafka_err2str(error)});
  return !error;
}

void KafkaSource::Enter(Member state) {
  member_ = state;
  member_since_ = now_;
  renew_at_ = now_ + (state == Member::kJoining ? kJoinMs : kRenewMs);
}

bool KafkaSource::OnAssigned(int partitions) {
  if (member_ == Member::kReplacing) Enter(Member::kReplaced);
  if (member_ < Member::kJoining) return false;
  if (member_ == Member::kAssigned) unreadable_.clear();  // another member may have got them
  Enter(Member::kAssigned);
  if (partitions == 0) {  // other members have them all, so no record will say that it works
    answered_ = true;
    client_.set_trouble({});
  }
  return true;
}

void KafkaSource::FollowGroup() {
  const TimeMs waited = now_ - member_since_;
  if (member_ == Member::kReplaced && waited >= kLeaveMs) {
    rd_kafka_unsubscribe(client_.get());
    Enter(Member::kLeaving);
  } else if (member_ == Member::kLeaving && waited >= kLeaveMs) {
    Subscribe();
    Enter(Member::kJoining);
  }
  if (!client_.trouble().ok()) return;
  if (member_ != Member::kAssigned && waited >= kJoinMs)
    client_.set_trouble({Verdict::kLater, "Kafka has not let the consumer join its group"});
  if (committing_ > 0 && now_ - committed_at_ >= kCommitMs)
    client_.set_trouble({Verdict::kLater, kCommitUnanswered});
}

void KafkaSource::Close() {
  if (client_.get() == nullptr) return;
  for (rd_kafka_queue_t* queue : {records_, answers_}) {
    rd_kafka_queue_cb_event_enable(queue, nullptr, nullptr);
    rd_kafka_queue_destroy(queue);
  }
  client_.Close();
  committing_ = uncommitted_ = 0;
  answered_ = false;
  unreadable_.clear();
}

// Without a list, librdkafka would take the offsets later, when more records may have been read.
void KafkaSource::Commit() {
  const size_t records = std::exchange(uncommitted_, 0);
  committed_at_ = now_;
  rd_kafka_topic_partition_list_t* offsets = nullptr;
  if (rd_kafka_assignment(client_.get(), &offsets)) return;
  if (!rd_kafka_position(client_.get(), offsets) &&
      !rd_kafka_commit_queue(client_.get(), offsets, answers_, nullptr, nullptr))
    committing_ = records;
  rd_kafka_topic_partition_list_destroy(offsets);
}

// The next commit makes up for one that has failed.
void KafkaSource::TakeAnswers() {
  rd_kafka_poll(client_.get(), 0);
  while (rd_kafka_event_t* const answer = rd_kafka_queue_poll(answers_, 0)) {
    const rd_kafka_resp_err_t error = rd_kafka_event_error(answer);
    if (client_.trouble().why == kCommitUnanswered) client_.set_trouble({});
    if (error && error != RD_KAFKA_RESP_ERR__NO_OFFSET)
      client_.set_trouble(KafkaTrouble(error, std::string("commit: ") + rd_kafka_err2str(error)));
    committing_ = 0;
    rd_kafka_event_destroy(answer);
  }
}

std::vector<Delivery> KafkaSource::Poll(size_t most, TimeMs now) {
  now_ = now;
  if (client_.get() != nullptr) {
    TakeAnswers();
    if (committing_ == 0 && uncommitted_ > 0) Commit();
    FollowGroup();
  }
  if (client_.trouble().ok()) renew_at_ = now + kRenewMs;
  // A paused connector leaves the group to others.
  if (now >= renew_at_ || (most == 0 && committing_ == 0)) Close();
  if (client_.get() == nullptr) {
    if (most == 0 || !backoff_.Over(now)) return {};
    backoff_.Fail(now);
    if (!Open()) return {};
  }
  std::vector<Delivery> records = Read(most - std::min(most, committing_ + uncommitted_), now);
  uncommitted_ += records.size();
  return records;
}

Worker::Standing KafkaSource::Look() const {
  Result trouble = client_.trouble();
  if (trouble.ok() && !unreadable_.empty()) trouble = unreadable_.begin()->second;
  return {std::move(trouble), !answered_, committing_ > 0};
}

void KafkaSource::NoteTopic(const rd_kafka_message_t& record) {
  if (record.rkt == nullptr || (!record.err && unreadable_.empty())) return;
  const std::string topic = rd_kafka_topic_name(record.rkt);
  if (!record.err || record.err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
    unreadable_.erase(topic);
  } else if (!topic.starts_with('^') &&
             (record.err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
              record.err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)) {
    unreadable_[topic] = {Verdict::kBadTarget, rd_kafka_message_errstr(&record)};
  }
}

std::vector<Delivery> KafkaSource::Read(size_t most, TimeMs now) {
  std::vector<Delivery> records;
  for (size_t bytes = 0; records.size() < most && bytes < kMaxHeldBytes;) {
    rd_kafka_message_t* const record = rd_kafka_consumer_poll(client_.get(), 0);
    if (record == nullptr) break;
    NoteTopic(*record);
    if (!record->err) bytes += records.emplace_back(DeliveryOf(*record, now)).message->cost();
    if (!record->err || record->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
      answered_ = true;
      backoff_.Reset();
      client_.set_trouble({});
    } else {
      client_.set_trouble(KafkaTrouble(record->err, rd_kafka_message_errstr(record)));
    }
    rd_kafka_message_destroy(record);
  }
  return records;
}

}  // namespace skein::connectors

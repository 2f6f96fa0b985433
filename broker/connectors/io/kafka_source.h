// A member of a Kafka consumer group.
//
// Purpose: a record becomes a message with the Kafka topic as its topic, and with key, partition,
// offset and headers as user properties. It is a static member, so that it replaces its predecessor
// at once. Kafka then gives it the predecessor's partitions, whatever it subscribes to and whatever
// partitions there are by now (KAFKA-12759). So it reads nothing of its first assignment, leaves
// the group and joins again. Thread: see Source; `wake` is called on librdkafka's when there is
// something to poll.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/connectors/backoff.h"
#include "broker/connectors/intake.h"
#include "broker/connectors/io/kafka_client.h"

namespace skein::connectors {

class KafkaSource final : public Source {
 public:
  // librdkafka does not say when trouble is over. After so long a new consumer finds out: it gets
  // a record, or the end of a partition.
  static constexpr TimeMs kRenewMs = 15'000;
  // For the answer to a commit.
  static constexpr TimeMs kCommitMs = 5'000;
  // For the partitions. A group waits 45 s for a member that has died.
  static constexpr TimeMs kJoinMs = 60'000;
  // librdkafka takes a subscription in place of a leave that it has not begun yet.
  static constexpr TimeMs kLeaveMs = 100;

  KafkaSource(const Spec& spec, std::function<void()> wake);
  ~KafkaSource() override { Close(); }

  std::vector<Delivery> Poll(size_t most, TimeMs now) override;
  Worker::Standing Look() const override;

 private:
  enum class Member : uint8_t { kReplacing, kReplaced, kLeaving, kJoining, kAssigned };

  bool Open();
  bool Subscribe();
  bool OnAssigned(int partitions);
  void Enter(Member state);
  void FollowGroup();
  void Close();
  void Commit();
  void TakeAnswers();
  void NoteTopic(const rd_kafka_message_t& record);
  std::vector<Delivery> Read(size_t most, TimeMs now);

  const Spec& spec_;
  std::function<void()> wake_;
  KafkaClient client_;
  rd_kafka_queue_t* records_ = nullptr;
  rd_kafka_queue_t* answers_ = nullptr;  // to commits
  Backoff backoff_;
  TimeMs now_ = 0;  // of the last Poll()
  Member member_ = Member::kReplacing;
  TimeMs member_since_ = 0;
  size_t committing_ = 0;   // records of the commit that is under way
  size_t uncommitted_ = 0;  // records that were read after those
  TimeMs committed_at_ = 0;
  bool answered_ = false;
  TimeMs renew_at_ = 0;
  // Topics of `from` that are missing or forbidden. Records of the others do not end that trouble.
  std::map<std::string, Result, std::less<>> unreadable_;
};

}  // namespace skein::connectors

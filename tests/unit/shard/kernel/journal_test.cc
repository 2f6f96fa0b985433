// The record of a subscriber's PUBACK waits for the partition's next write, within a bound.
#include "broker/shard/kernel/journal.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard {
namespace {

// The message "first" is on disk, and its subscriber has acknowledged it.
constexpr const char* kAcknowledged = R"(
    s> connect id=s keep expiry=1000
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    p> connect id=p
    p< connack
    p> publish 1 t first q1
    s< publish t first q1 #1
    p< puback 1
    s> puback 1
  )";
constexpr const char* kComesBack = R"(
    s> connect id=s keep expiry=1000
    s< connack present
  )";

TEST(DeferredAckTest, APubackAloneCausesNoWriteWithinTheBound) {
  Transcript t({.defer_acks_ms = 100});
  t.Play(std::string(kAcknowledged) + "wait 99\ncrash" + kComesBack +
         "s< publish t first q1 #1 dup");
}

TEST(DeferredAckTest, AfterTheBoundACrashRepeatsNothing) {
  Transcript({.defer_acks_ms = 100})
      .Play(std::string(kAcknowledged) + "wait 100\ncrash" + kComesBack);
}

TEST(DeferredAckTest, ThePubackIsWrittenWithTheNextMessage) {
  Transcript t({.defer_acks_ms = 100});
  t.Play(std::string(kAcknowledged) + R"(
    p> publish 2 t second q1
    s< publish t second q1 #2
    p< puback 2
    crash)" +
         kComesBack + "s< publish t second q1 #2 dup");
}

TEST(DeferredAckTest, AFinishedQos2MessageIsWrittenAtOnce) {
  Transcript({.defer_acks_ms = 100}).Play(R"(
    s> connect id=s keep expiry=1000
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    p> connect id=p
    p< connack
    p> publish 1 t first q2
    s< publish t first q2 #1
    p< pubrec 1
    s> pubrec 1
    s< pubrel 1
    s> pubcomp 1
    crash)" + std::string(kComesBack));
}

TEST(DeferredAckTest, APlannedHandOverRepeatsNothing) {
  const std::string other = clients::PartitionOf("s", 256) % 2 == 0 ? "1" : "0";
  Transcript({.nodes = 2, .defer_acks_ms = 10'000})
      .Play(kAcknowledged + ("give s " + other) + "\ns< disconnect 0x9c\ns< closed" + kComesBack);
}

TEST(DeferredAckTest, AReconnectRepeatsNothing) {
  Transcript({.defer_acks_ms = 100}).Play(std::string(kAcknowledged) + "s drops" + kComesBack);
}

TEST(DeferredAckTest, AnOperatorSeesNoAcknowledgedMessage) {
  Transcript t({.defer_acks_ms = 100});
  t.Play(kAcknowledged);
  bool busy = false;
  const auto peek = t.node().core().desk().PeekQueue("s", 10, &busy);
  t.Play("wait 1");
  ASSERT_TRUE(peek->done);
  EXPECT_TRUE(peek->messages.empty());
}

// The message "first" is acknowledged, and "second" waits in the store only.
class QueueCursorTest : public testing::Test {
 protected:
  void SetUp() override {
    t_.Play(std::string(kAcknowledged) + "s drops\np> publish 2 t second q1\np< puback 2");
    session_ = t_.node().core().state().sessions.Find("s");
  }
  Journal& journal() { return t_.node().core().state().journal; }
  session::Session& queue() { return *session_; }
  void Read(session::QueueCursor* cursor) {
    reads_.Read(queue(), journal().last(), cursor, ++purposes_);
  }
  // Returns for each page that arrives whether it is stale.
  std::vector<bool> AwaitPages() {
    journal().store().Commit();
    EXPECT_TRUE(journal().queues().Collect());
    return TakePages();
  }
  std::vector<bool> TakePages() {
    std::vector<bool> stale;
    while (const auto read = reads_.Take()) {
      EXPECT_EQ(read->purpose, stale.size() + 1);
      stale.push_back(read->page.stale);
    }
    EXPECT_EQ(reads_.free_reads, 2U);
    return stale;
  }

 private:
  Transcript t_{{.defer_acks_ms = 100}};
  session::Session* session_ = nullptr;
  PageReads<size_t> reads_{&journal().queues(), {10, UINT64_MAX, 2}};
  size_t purposes_ = 0;
};

TEST_F(QueueCursorTest, OnlyACurrentPageMovesTheCursor) {
  session::QueueCursor early;
  session::QueueCursor late;
  Read(&early);
  journal().queues().MarkStale(queue().key);
  Read(&late);
  EXPECT_EQ(AwaitPages(), std::vector({true, false}));
  EXPECT_EQ(early.next(), 1U);
  EXPECT_EQ(late.next(), 3U);
}

// The part that takes an earlier page may change the queue.
TEST_F(QueueCursorTest, APageCanBecomeStaleUntilItIsTaken) {
  session::QueueCursor cursor;
  Read(&cursor);
  journal().store().Commit();
  ASSERT_TRUE(journal().queues().Collect());
  journal().queues().MarkStale(queue().key);
  EXPECT_EQ(TakePages(), std::vector({true}));
}

TEST_F(QueueCursorTest, APartGetsNoPageOfAnother) {
  session::QueueCursor cursor;
  Read(&cursor);
  journal().store().Commit();
  ASSERT_TRUE(journal().queues().Collect());
  PageReads<int> other(&journal().queues(), {});
  EXPECT_FALSE(other.Take().has_value());
  EXPECT_EQ(TakePages(), std::vector({false}));
}

TEST_F(QueueCursorTest, ACursorThatEndsCancelsItsRead) {
  {
    session::QueueCursor cursor;
    Read(&cursor);
  }
  EXPECT_TRUE(AwaitPages().empty());
}

TEST_F(QueueCursorTest, OnlyAReadOfSentMessagesAppendsDeferredRecords) {
  Connection connection(0);
  journal().RecordPuback(connection, queue(), {.sequence = 1});
  const session::Lsn before = journal().last();
  session::QueueCursor refill;
  refill.Seek(2);
  Read(&refill);
  EXPECT_EQ(journal().last(), before);
  session::QueueCursor from_head;
  Read(&from_head);
  EXPECT_EQ(journal().last(), before + 1);
}

// The group reads the queue of the member that has left, before the other copy has answered.
TEST(DeferredAckTest, AnAcknowledgedMessageDoesNotMoveToAnotherMember) {
  Transcript({.nodes = 3, .copies = 2, .defer_acks_ms = 10'000}).Play(Script(R"(
    s> connect id=@s0 keep expiry=1000
    s< connack
    s> subscribe 1 t q2 $share/g/jobs q1
    s< suback 1 0x02 0x01
    p> connect id=@p0
    p< connack
    p> publish 1 t open q2
    s< publish t open q2 #1
    p< pubrec 1
    p> publish 2 jobs done q1
    s< publish jobs done q1 #2
    p< puback 2
    p> publish 3 jobs begun q1
    s< publish jobs begun q1 #3
    p< puback 3
    s> puback 2
    other> connect id=@other0
    other< connack
    other> subscribe 1 $share/g/jobs q1
    other< suback 1 0x01
    hold mail
    s drops
    release mail
    other< publish jobs begun q1 #1
    s> connect id=@s0 keep expiry=1000
    s< connack present
    s< publish t open q2 #1 dup
  )"));
}

}  // namespace
}  // namespace skein::shard

// How the lists of stored messages are paged and filtered, and how the nodes' jobs merge.
#include <gmock/gmock.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/queues/job_pages.h"
#include "broker/admin/queues/work_queues.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/base/base64.h"
#include "broker/session/session.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Each message's sequence is its index plus 1.
class FakeStoredQueues final : public StoredMessages, public WorkQueues {
 public:
  void Add(const std::string& client_id, const std::string& topic,
           const std::string& publisher = "", const std::string& payload = "x") {
    mqtt::Message::Init init{.topic = topic, .payload = payload, .qos = Qos::kAtLeastOnce};
    init.received_at = 1'000;
    if (!publisher.empty()) init.client_hash = session::Session::HashOf(publisher);
    queues[client_id].push_back(mqtt::Message::Make(init));
  }

  absl::StatusOr<QueueBatch> ReadQueue(const std::string& client_id, QueuePosition from,
                                       size_t most) override {
    if (!queues.contains(client_id)) return absl::NotFoundError("there is none");
    const std::vector<mqtt::MessagePtr>& all = queues[client_id];
    QueueBatch batch{.total = all.size(), .key = {.number = 1}};
    uint64_t sequence = from.after;
    while (sequence < all.size() && batch.entries.size() < most) {
      ++sequence;
      batch.entries.push_back(
          {{.sequence = sequence, .message = all[sequence - 1], .share = share}, {sequence}});
    }
    if (sequence < all.size()) batch.next = {sequence};
    return batch;
  }
  absl::StatusOr<RetainedBatch> ReadRetained(const std::string&, const std::string&,
                                             size_t) override {
    return RetainedBatch();
  }
  absl::Status Withdraw(const std::string&, const std::string&, bool) override {
    return absl::NotFoundError("there is none");
  }
  absl::StatusOr<inspect::PendingReport> ScanPending(size_t,
                                                     const inspect::PendingQuery&) override {
    return absl::NotFoundError("there is none");
  }
  absl::Status RemoveRetained(const std::vector<std::string>&) override { return absl::OkStatus(); }
  absl::StatusOr<StreamsReport> SurveyStreams() override { return StreamsReport(); }
  absl::StatusOr<std::shared_ptr<shard::streams::Look>> ReadStream(
      const std::string&, const shard::streams::LookQuery&) override {
    return absl::NotFoundError("there is none");
  }
  absl::StatusOr<std::vector<ReaderLag>> ListReaders(const std::string&) override {
    return absl::NotFoundError("there is none");
  }
  absl::StatusOr<std::shared_ptr<const shard::streams::Erasure>> EraseFromStream(
      const shard::streams::ErasureOrder&) override {
    return absl::NotFoundError("there is none");
  }
  absl::Status SetReplay(const std::string&, const session::StreamReader&) override {
    return absl::NotFoundError("there is none");
  }

  absl::StatusOr<inspect::WorkQueueReport> Report(const inspect::WorkQueueQuery&) override {
    return report;
  }
  absl::StatusOr<uint64_t> Replay(const std::string&, Letters) override {
    return absl::NotFoundError("there is none");
  }
  absl::Status Purge(const std::string&) override { return absl::OkStatus(); }

  std::map<std::string, std::vector<mqtt::MessagePtr>> queues;
  routing::ShareRef share;  // of all messages
  inspect::WorkQueueReport report;
};

// Node "b" owns the queue "q".
class OtherQueueOwner final : public Peers {
 public:
  PeerAnswers Ask(const Request& request, const std::string& /*node*/) override {
    if (gives_no_lists && request.path.ends_with("/dead")) return {.silent = {"b"}};
    return {.answers = {{"b", Answer(request)}}};
  }

  std::vector<std::string> carried_out;
  bool gives_no_lists = false;

 private:
  Response Answer(const Request& request) {
    if (request.method != "GET") carried_out.push_back(request.path);
    ops::QueuesOfNode part{
        {{.name = "q", .owner = "b", .waiting = 3, .dead_letters = 7, .workers = 2}}};
    return Respond(200, part);
  }
};

class StoredListTest : public testing::Test {
 protected:
  template <class Op>
  Response Send(const typename Op::Parameters& parameters, const std::string& body = "") {
    Api api({.gate = {.listen_host = "127.0.0.1"},
             .node = &node_,
             .clients = &clients_,
             .peers = peers_,
             .log = &log_,
             .queues = &stored_,
             .stored = &stored_});
    Request request = ops::RequestOf<Op>(parameters);
    request.body = body;
    return api.Handle(request);
  }
  template <class Op>
  typename Op::Answer Get(const typename Op::Parameters& parameters) {
    const Response response = Send<Op>(parameters);
    EXPECT_EQ(response.status, 200) << response.body;
    return ops::Decode<typename Op::Answer>(response.body).value_or(typename Op::Answer());
  }
  // Follows the pages.
  template <class Op>
  std::vector<std::string> TopicsOf(typename Op::Parameters parameters) {
    std::vector<std::string> topics;
    do {
      const auto page = Get<Op>(parameters);
      for (const ops::StoredMessage& message : page.messages)
        topics.push_back(*message.topic);
      parameters.cursor = page.next.value_or("");
    } while (!parameters.cursor.empty());
    return topics;
  }

  FakeNode node_;
  FakeClients clients_;
  FakeStoredQueues stored_;
  OtherQueueOwner owner_;
  Peers* peers_ = nullptr;
  NullLogger log_;
  ops::ListQueuedMessages::Parameters of_client_{{"c"}};
};

TEST_F(StoredListTest, PagesHaveEachMessageOnceAndTheLastHasNoNext) {
  std::vector<std::string> topics;
  for (int i = 0; i < 60; ++i)
    stored_.Add("c", topics.emplace_back(absl::StrCat("t/", i)));
  EXPECT_EQ(TopicsOf<ops::ListQueuedMessages>(of_client_), topics);
  of_client_.limit = 60;
  EXPECT_FALSE(Get<ops::ListQueuedMessages>(of_client_).next.has_value());
}

TEST_F(StoredListTest, AFilterFindsAMessageBehindEmptyPages) {
  for (int i = 0; i < 25'000; ++i)
    stored_.Add("c", "noisy/1");
  stored_.Add("c", "quiet/1");
  of_client_.filter = "quiet/+";
  EXPECT_TRUE(Get<ops::ListQueuedMessages>(of_client_).messages.empty());
  EXPECT_THAT(TopicsOf<ops::ListQueuedMessages>(of_client_), ElementsAre("quiet/1"));
}

TEST_F(StoredListTest, AnUnknownPublisherIsNotPassedOverSilently) {
  stored_.Add("c", "of/a", "a");
  stored_.Add("c", "of/b", "b");
  of_client_.publisher = "b";
  EXPECT_THAT(TopicsOf<ops::ListQueuedMessages>(of_client_), ElementsAre("of/b"));
  EXPECT_FALSE(Get<ops::ListQueuedMessages>(of_client_).unknown_publishers);
  stored_.Add("c", "of/somebody");
  EXPECT_TRUE(Get<ops::ListQueuedMessages>(of_client_).unknown_publishers);
}

TEST_F(StoredListTest, WholePayloadsMakeAPageShort) {
  const std::string payload(600'000, '\xff');
  for (const char* const topic : {"a", "b", "c"})
    stored_.Add("c", topic, "", payload);
  of_client_.whole = true;
  const ops::Queue page = Get<ops::ListQueuedMessages>(of_client_);
  ASSERT_EQ(page.messages.size(), 2U);
  EXPECT_TRUE(*page.messages[1].payload_base64 == Base64(payload));
  of_client_.id = page.messages[1].id.value();
  EXPECT_THAT(TopicsOf<ops::ListQueuedMessages>(of_client_), ElementsAre("b"));
}

TEST_F(StoredListTest, WrongParametersAreRefused) {
  for (const ops::QueueQuery& wrong : std::vector<ops::QueueQuery>{
           {{.cursor = "x"}}, {{.publisher = ""}}, {{}, "a/#/b"}, {{}, {}, ""}}) {
    EXPECT_EQ(Send<ops::ListQueuedMessages>({{"c"}, {wrong}}).status, 400);
    EXPECT_EQ(Send<ops::ListDeadJobs>({{"q"}, wrong}).status, 400);
  }
  EXPECT_EQ(Send<ops::DeleteDeadJobs>({{"q"}, {""}}).status, 400) << "an empty id is not all";
  EXPECT_EQ(Send<ops::ReplayDeadJobs>({{"q"}, {""}}).status, 400);
}

TEST_F(StoredListTest, JobsOnTheDisksOfWorkersFollowEachOther) {
  inspect::WorkQueueFigures& queue = stored_.report.queues["q"];
  queue.settings = {.name = "q", .from = "#"};
  queue.session.emplace();
  stored_.Add("$queue/q", "in/queue");
  for (const char* const worker : {"w2", "w1"}) {
    stored_.report.workers.push_back({.client = {worker}, .stored = 2, .first_stored = 2});
    for (const char* const job : {"/loaded", "/first", "/second"})
      stored_.Add(worker, absl::StrCat(worker, job));
  }
  stored_.share = routing::ShareRef(queue.settings->Group());
  EXPECT_THAT(TopicsOf<ops::ListWaitingJobs>({{"q"}, {}, 2}),
              ElementsAre("in/queue", "w1/first", "w1/second", "w2/first", "w2/second"));
}

TEST_F(StoredListTest, TheWorkersOfAnotherOwnerAddUp) {
  peers_ = &owner_;
  stored_.report.queues["q"] = {.settings = DeclaredQueue{"q", "#"}, .workers = 1};
  const ops::WorkQueue queue = Get<ops::GetQueue>({"q"});
  EXPECT_EQ(*queue.owner, "b");
  EXPECT_EQ(*queue.workers, 3U);
  EXPECT_EQ(*queue.dead_letters, 7U);
}

TEST_F(StoredListTest, AListDoesNotEndBecauseItsOwnerIsSilent) {
  peers_ = &owner_;
  owner_.gives_no_lists = true;
  EXPECT_EQ(Send<ops::ListDeadJobs>({{"q"}, {}}).status, 503);
}

// The survey still finds the queue here, but its session has left before the read.
TEST_F(StoredListTest, AListDoesNotEndBecauseItsQueueHasMoved) {
  inspect::WorkQueueFigures& queue = stored_.report.queues["q"];
  queue.settings = {.name = "q", .from = "#"};
  queue.session.emplace().queued_messages = 3;
  queue.dead_letters = 2;
  EXPECT_EQ(Send<ops::ListWaitingJobs>({{"q"}, {}}).status, 503);
  EXPECT_EQ(Send<ops::ListDeadJobs>({{"q"}, {}}).status, 503);
  queue.dead_letters = 0;  // no session holds them before the first
  EXPECT_EQ(Send<ops::ListDeadJobs>({{"q"}, {}}).status, 200);
}

TEST_F(StoredListTest, AnIdInTheBodyDoesNotActOnAllLetters) {
  peers_ = &owner_;
  for (const char* const body : {R"({"id": "0123456789abcdef-5"})", R"({"letter_id": "x"})"}) {
    for (const Response& response :
         {Send<ops::ReplayDeadJobs>({{"q"}}, body), Send<ops::DeleteDeadJobs>({{"q"}}, body),
          Send<ops::ReplayDeadLetters>({{"r"}}, body),
          Send<ops::DeleteDeadLetters>({{"r"}}, body)}) {
      EXPECT_EQ(response.status, 400);
      EXPECT_THAT(response.body, HasSubstr("?id="));
    }
  }
  EXPECT_TRUE(owner_.carried_out.empty());
}

// A node's answer with up to two of these jobs in memory. Each job's place is its topic.
ops::JobsOfNode JobsBehind(const std::set<std::string>& places, const JobCursor& cursor) {
  ops::JobsOfNode part{.runs = std::vector<ops::JobRun>(kJobSources)};
  ops::JobRun& run = part.runs[kJobsInMemory];
  for (auto each = places.upper_bound(*cursor[kJobsInMemory]); each != places.end(); ++each) {
    if (run.places.size() == 2) {
      run.next = run.places.back();
      break;
    }
    run.places.push_back(*each);
    part.messages.emplace_back().topic = *each;
  }
  return part;
}

TEST(JobPagesTest, NoJobIsSkippedWhenANodeGivesAShortRun) {
  std::string topics;
  std::string next;
  do {
    const JobCursor cursor = ReadJobCursor(next).value();
    const ops::Jobs page =
        MergeJobs({JobsBehind({"a", "b", "c", "g"}, cursor), JobsBehind({"d", "e", "f"}, cursor)},
                  cursor, JobList::kRunning, /*limit=*/3, /*total=*/7);
    for (const ops::Job& job : page.messages)
      topics += *job.topic;
    next = page.next.value_or("");
  } while (!next.empty());
  EXPECT_EQ(topics, "abcdefg");
}

}  // namespace
}  // namespace skein::admin

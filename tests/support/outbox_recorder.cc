#include "tests/support/outbox_recorder.h"

#include <fstream>
#include <map>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/check.h"
#include "broker/shard/publish/hint_target.h"

namespace skein::testing_support {
namespace {

using session::Lsn;
using session::SessionKey;

constexpr size_t kPayloadStartBytes = 32;

class OutboxRecorder final : public session::SessionStore {
 public:
  OutboxRecorder(const std::string& path, std::unique_ptr<SessionStore> store)
      : file_(path, std::ios::app), store_(std::move(store)) {}

  Lsn Append(const SessionKey& key, const session::RecordBody& body) override {
    if (const auto* connected = std::get_if<session::Connected>(&body)) {
      if (!RememberIfOutbox(key, connected->client_id))
        Write("session", absl::StrCat(key.partition), connected->client_id);
    } else if (const auto* enqueued = std::get_if<session::Enqueued>(&body)) {
      if (const auto found = outboxes_.find(key); found != outboxes_.end())
        Write("message", found->second, enqueued->message->payload().substr(0, kPayloadStartBytes));
    }
    return store_->Append(key, body);
  }
  // A shard goes on with the outbox that it finds after a restart or a failover.
  void TakeSessions(std::vector<session::SessionPage>* pages) override {
    store_->TakeSessions(pages);
    for (const session::SessionPage& page : *pages) {
      for (const session::SessionImage& image : page.sessions)
        RememberIfOutbox(image.key, image.client_id);
    }
  }

  Lsn AppendRetained(const mqtt::MessagePtr& message) override {
    return store_->AppendRetained(message);
  }
  Lsn Skip() override { return store_->Skip(); }
  bool Cancel(Lsn lsn) override { return store_->Cancel(lsn); }
  void CountSpared() override { store_->CountSpared(); }
  void Commit() override { store_->Commit(); }
  bool waits_for_disk() const override { return store_->waits_for_disk(); }
  Lsn durable() const override { return store_->durable(); }
  bool full() const override { return store_->full(); }
  bool shares_payloads() const override { return store_->shares_payloads(); }
  void ReadQueue(const session::QueueRead& request) override { store_->ReadQueue(request); }
  void TakePages(std::vector<session::QueuePage>* pages) override { store_->TakePages(pages); }
  void ReadSessions(const session::SessionRead& request) override { store_->ReadSessions(request); }
  void ReadEntries(const session::EntryRead& request) override { store_->ReadEntries(request); }
  void TakeEntries(std::vector<session::EntryPage>* pages) override { store_->TakeEntries(pages); }
  replication::Logs* logs() override { return store_->logs(); }

 private:
  // The outbox of a shared group does not count: it delays nothing for other sessions.
  bool RememberIfOutbox(const SessionKey& key, std::string_view client_id) {
    const auto target = shard::publish::HintTarget::Parse(client_id, shard::kMaxPartitions);
    if (!target || !target->group.empty()) return target.has_value();
    std::vector<session::PartitionId> partitions;
    target->Ordered().ForEach([&](session::PartitionId each) { partitions.push_back(each); });
    outboxes_[key] = absl::StrJoin(partitions, ",");
    return true;
  }

  // A line is shorter than the stream's buffer, so it is appended by one write.
  void Write(std::string_view kind, std::string_view partitions, std::string_view text) {
    file_ << kind << ' ' << partitions << ' ' << absl::BytesToHexString(std::string(text)) << '\n';
    SKEIN_CHECK(file_.flush().good()) << "the outbox record cannot be written";
  }

  std::ofstream file_;
  std::unique_ptr<SessionStore> store_;
  std::map<SessionKey, std::string> outboxes_;  // their partitions, as the file has them
};

}  // namespace

std::unique_ptr<session::SessionStore> RecordOutbox(const std::string& path,
                                                    std::unique_ptr<session::SessionStore> store) {
  return std::make_unique<OutboxRecorder>(path, std::move(store));
}

}  // namespace skein::testing_support

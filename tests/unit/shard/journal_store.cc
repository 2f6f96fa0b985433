#include "tests/unit/shard/journal_store.h"

#include <algorithm>
#include <cstring>

#include "broker/base/check.h"
#include "broker/shard/publish/hint_target.h"
#include "storage/log/retained_stamp.h"

namespace skein::shard {

using replication::LogFrame;
using session::Lsn;
using session::PartitionId;

// What bytes stand for, as long as there is a store.
struct JournalStore::Names {
  int stores = 0;
  std::vector<Frame> frames;
  std::vector<std::shared_ptr<const State>> states;
};

JournalStore::Names& JournalStore::NamesOfAll() {
  thread_local Names names;
  return names;
}

JournalStore::JournalStore(bool names_payloads) {
  ++NamesOfAll().stores;
  if (!names_payloads) return;
  payloads_ = std::make_unique<JournalPayloads>([this] {
    open_.push_back(nullptr);
    return ++last_;
  });
}

JournalStore::~JournalStore() {
  if (--NamesOfAll().stores == 0) NamesOfAll() = Names();
}

std::string JournalStore::NameOf(uint64_t number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

bool JournalStore::NumberIn(const std::string& bytes, size_t end, uint64_t* number) {
  if (bytes.size() < sizeof *number) return false;
  std::memcpy(number, bytes.data(), sizeof *number);
  return *number < end;
}

uint64_t JournalStore::ChainOf(uint64_t name, uint64_t before) {
  return (before ^ (name + 1)) * 0x9E3779B97F4A7C15u | 1;
}

// --- records ---

Lsn JournalStore::Append(const session::SessionKey& key, const session::RecordBody& body) {
  auto record = std::make_unique<Record>();
  record->key = key;
  record->body = body;
  const auto keep = [&record](std::string_view* view) {
    record->text = *view;
    *view = record->text;
  };
  if (auto* connected = std::get_if<session::Connected>(&record->body)) {
    keep(&connected->client_id);
    if (const auto target = publish::HintTarget::Parse(connected->client_id, kMaxPartitions))
      target->Ordered().ForEach([this](PartitionId partition) { hinted_.Add(partition); });
  }
  if (auto* subscribed = std::get_if<session::Subscribed>(&record->body)) keep(&subscribed->filter);
  if (auto* gone = std::get_if<session::Unsubscribed>(&record->body)) keep(&gone->filter);
  if (auto* erased = std::get_if<session::Erased>(&record->body)) keep(&erased->topic);
  if (auto* erase = std::get_if<session::EraseEntry>(&record->body)) keep(&erase->key);
  if (auto* put = std::get_if<session::PutEntry>(&record->body)) {
    keep(&put->key);
    record->value = put->value;
    put->value = record->value;
  }
  if (auto* enqueued = std::get_if<session::Enqueued>(&record->body)) {
    record->ids.assign(enqueued->subscription_ids.begin(), enqueued->subscription_ids.end());
    enqueued->subscription_ids = record->ids;
  }
  if (on_record && !on_record(&record->body)) record.reset();
  open_.push_back(std::move(record));
  return ++last_;
}

Lsn JournalStore::AppendRetained(const mqtt::MessagePtr& message) {
  open_.push_back(nullptr);
  ++last_;
  OnDisk([this, message](Disk*) {
    mqtt::MessagePtr& newest = retained_[std::string(message->topic())];
    if (!newest || storage::RetainedStamp::Of(*newest) < storage::RetainedStamp::Of(*message))
      newest = message;
  });
  return last_;
}

bool JournalStore::Cancel(Lsn lsn) {
  if (lsn <= committed_) return false;
  open_[lsn - committed_ - 1].reset();
  return true;
}

void JournalStore::Commit() {
  std::map<PartitionId, Records> records;
  replication::Written written{committed_, last_, {}};
  for (; committed_ < last_; open_.pop_front(), ++committed_) {
    std::unique_ptr<Record>& record = open_.front();
    if (record != nullptr) records[record->key.partition].push_back(std::move(record));
  }
  for (auto& [partition, each] : records)
    Write(partition, std::move(each), &written);
  if (shared_ && !written.frames.empty()) written_.push_back(std::move(written));
}

void JournalStore::Write(PartitionId partition, Records records, replication::Written* written) {
  Names& names = NamesOfAll();
  auto& [sequence, chain] = ends_[partition];
  const uint64_t before = chain;
  const uint64_t name = names.frames.size();
  chain = ChainOf(name, before);
  ++sequence;
  const auto complete = complete_.find(partition);
  std::string bytes = NameOf(name);
  for (const std::unique_ptr<Record>& record : records) {
    const auto* const enqueued = std::get_if<session::Enqueued>(&record->body);
    if (enqueued != nullptr && payloads_ == nullptr)
      bytes.append(enqueued->message->payload().size(), ' ');
  }
  const Frame frame{chain, complete == complete_.end() ? sequence : complete->second,
                    std::make_shared<const Records>(std::move(records)),
                    std::make_shared<const std::string>(std::move(bytes))};
  names.frames.push_back(frame);
  if (payloads_ != nullptr) payloads_->Made(NameOf(name));
  OnDisk([partition, frame](Disk* disk) { (*disk)[partition].frames.push_back(frame); });
  if (partition == session::kNodeEntries) return;
  written->frames.push_back({partition, sequence, chain, before, frame.bytes});
}

// --- the disk ---

void JournalStore::MakeDurable() {
  if (lies_ && durable_ < committed_) safe_ = disk_;
  durable_ = committed_;
  for (; !writes_.empty() && writes_.front().first <= durable_; writes_.pop_front())
    writes_.front().second(&disk_);
}

void JournalStore::MakeDurable(const std::vector<JournalStore*>& stores) {
  for (JournalStore* store : stores)
    store->MakeDurable();
}

void JournalStore::Crash() {
  if (lies_) disk_ = safe_;
  if (payloads_ != nullptr) payloads_->Crash();
  writes_.clear();
  open_.clear();
  written_.clear();
  last_ = committed_ = durable_;
  shared_ = false;
  applied_lsn_ = session::kNoLsn;
  ends_.clear();
  complete_.clear();
  states_.clear();
  queue_reads_.clear();
  session_reads_.clear();
  entry_reads_.clear();
  state_reads_.clear();
  frame_reads_.clear();
  kept_behind_.clear();
  for (const auto& [partition, log] : disk_)
    ends_[partition] = {log.end(), log.ChainAt(log.end())};
}

void JournalStore::Lose() {
  if (payloads_ != nullptr) payloads_->Lose();
  disk_.clear();
  Crash();
}

void JournalStore::Damage(PartitionId partition) {
  Log& log = disk_[partition];
  log.base = nullptr;
  for (Frame& frame : log.frames)
    frame.records = std::make_shared<const Records>();
}

void JournalStore::Revert() {
  disk_ = safe_;
  Crash();
}

JournalStore::State& JournalStore::Apply(PartitionId partition) {
  const Log& log = disk_[partition];
  auto& [applied, state] = states_[partition];
  if (state == nullptr) {
    state = log.base == nullptr ? std::make_unique<State>() : std::make_unique<State>(*log.base);
    applied = log.first;
  }
  const auto complete = complete_.find(partition);
  const uint64_t to =
      complete == complete_.end() ? log.end() : std::min(log.end(), complete->second);
  for (; applied < to; ++applied) {
    for (const std::unique_ptr<Record>& record : *log.frames[applied - log.first].records)
      state->Append(record->key, record->body);
  }
  return *state;
}

void JournalStore::TakePages(std::vector<session::QueuePage>* pages) {
  std::stable_partition(queue_reads_.begin(), queue_reads_.end(),
                        [](const auto& read) { return read.after == session::kNoLsn; });
  for (; !queue_reads_.empty() && ShowsAll(queue_reads_.front().after); queue_reads_.pop_front()) {
    session::QueueRead request = queue_reads_.front();
    State& state = Apply(request.key.partition);
    request.after = session::kNoLsn;
    state.ReadQueue(request);
    state.TakePages(pages);
  }
}

void JournalStore::TakeSessions(std::vector<session::SessionPage>* pages) {
  for (; !session_reads_.empty() && ShowsAll(session_reads_.front().after);
       session_reads_.pop_front()) {
    session::SessionRead request = session_reads_.front();
    State& state = Apply(request.partition);
    request.after = session::kNoLsn;
    state.ReadSessions(request);
    state.TakeSessions(pages);
  }
}

void JournalStore::TakeEntries(std::vector<session::EntryPage>* pages) {
  for (; !entry_reads_.empty() && ShowsAll(entry_reads_.front().after); entry_reads_.pop_front()) {
    session::EntryRead request = entry_reads_.front();
    State& state = Apply(request.partition);
    request.after = session::kNoLsn;
    state.ReadEntries(request);
    state.TakeEntries(pages);
  }
}

// --- logs that others have, too ---

replication::FoundLog JournalStore::Find(PartitionId partition) {
  shared_ = true;
  const Log& log = disk_[partition];
  replication::FoundLog found;
  found.kept = log.kept;
  uint64_t complete = log.first;
  for (const Frame& frame : log.frames)
    complete = std::max(complete, std::min(frame.complete, log.end()));
  found.end.complete = complete;
  found.end.complete_chain = log.ChainAt(complete);
  for (uint64_t sequence = complete + 1; sequence <= log.end(); ++sequence) {
    const Frame& frame = log.frames[sequence - log.first - 1];
    found.end.tail.push_back(frame.chain);
    found.tail.push_back(
        {partition, sequence, frame.chain, log.ChainAt(sequence - 1), frame.bytes});
  }
  return found;
}

void JournalStore::TakeWritten(std::vector<replication::Written>* written) {
  for (replication::Written& each : std::exchange(written_, {}))
    written->push_back(std::move(each));
}

void JournalStore::SetComplete(PartitionId partition, uint64_t sequence) {
  complete_[partition] = sequence;
}

Lsn JournalStore::Keep(PartitionId partition, const replication::Kept& kept) {
  open_.push_back(nullptr);
  ++last_;
  OnDisk([partition, kept](Disk* disk) { (*disk)[partition].kept = kept; });
  return last_;
}

bool JournalStore::Fits(const LogFrame& frame) const {
  uint64_t name = 0;
  return frame.bytes != nullptr && NumberIn(*frame.bytes, NamesOfAll().frames.size(), &name) &&
         ChainOf(name, frame.before) == frame.chain;
}

Lsn JournalStore::Append(const LogFrame& frame) {
  uint64_t name = 0;
  SKEIN_CHECK(NumberIn(*frame.bytes, NamesOfAll().frames.size(), &name));
  SKEIN_CHECK(payloads_ == nullptr || payloads_->HasAllOf(*frame.bytes));
  open_.push_back(nullptr);
  ++last_;
  ends_[frame.partition] = {frame.sequence, frame.chain};
  const Frame added = NamesOfAll().frames[name];
  const auto state = states_.find(frame.partition);
  SKEIN_CHECK(state == states_.end() || state->second.first < frame.sequence)
      << "what was applied is cut";
  OnDisk([frame, added](Disk* disk) {
    Log& log = (*disk)[frame.partition];
    SKEIN_CHECK(frame.sequence > log.first && frame.sequence <= log.end() + 1);
    log.frames.resize(frame.sequence - log.first - 1);
    log.frames.push_back(added);
  });
  return last_;
}

void JournalStore::ReadState(const replication::StateRead& request) {
  ++snapshot_reads_;
  state_reads_.push_back(request);
}

JournalStore::Moment JournalStore::MomentOf(PartitionId partition) {
  State& state = Apply(partition);
  Moment moment{std::make_shared<const State>(state), states_[partition].first};
  std::vector<session::SessionPage> pages;
  state.ReadSessions({partition, 0, UINT32_MAX});
  state.TakeSessions(&pages);
  for (const session::SessionImage& image : pages.front().sessions)
    moment.bytes_left += payloads_ == nullptr ? image.queued_bytes : 0;
  return moment;
}

// In two parts at least. The last one names the state as it was at the first; all others are
// padding.
void JournalStore::TakeState(std::vector<replication::StatePart>* parts) {
  for (; !state_reads_.empty() && ShowsAll(state_reads_.front().after); state_reads_.pop_front()) {
    replication::StatePart part;
    part.partition = state_reads_.front().partition;
    part.first = state_reads_.front().from.empty();
    if (part.first) moment_ = MomentOf(part.partition);
    if (part.first || moment_.bytes_left > 0) {
      part.bytes.assign(std::min<uint64_t>(moment_.bytes_left, state_reads_.front().bytes), '\xFF');
      moment_.bytes_left -= part.bytes.size();
      part.next = "+";
    } else {
      part.bytes = NameOf(NamesOfAll().states.size());
      if (payloads_ != nullptr) payloads_->Made(part.bytes);
      NamesOfAll().states.push_back(moment_.state);
      part.sequence = moment_.sequence;
      part.chain = disk_[part.partition].ChainAt(part.sequence);
    }
    parts->push_back(std::move(part));
  }
}

void JournalStore::KeepFrames(PartitionId partition, bool keep) {
  kept_behind_.erase(partition);
  if (keep) kept_behind_[partition] = std::min(disk_[partition].end(), complete_[partition]);
}

void JournalStore::TakeFrames(std::vector<replication::StoredFrames>* answers) {
  for (const replication::FramesRead& request : std::exchange(frame_reads_, {})) {
    SKEIN_CHECK(kept_behind_.at(request.partition) <= request.after);
    const Log& log = disk_[request.partition];
    replication::StoredFrames& frames = answers->emplace_back();
    uint64_t bytes = 0;
    for (uint64_t sequence = request.after + 1;
         sequence > log.first && sequence <= std::min(request.last, log.end()) &&
         bytes < request.bytes;
         ++sequence) {
      const Frame& frame = log.frames[sequence - log.first - 1];
      frames.push_back(
          {request.partition, sequence, frame.chain, log.ChainAt(sequence - 1), frame.bytes});
      bytes += frame.bytes->size();
    }
  }
}

Lsn JournalStore::WriteState(const replication::StatePart& part) {
  SKEIN_CHECK(payloads_ == nullptr || payloads_->HasAllOf(part.bytes));
  open_.push_back(nullptr);
  ++last_;
  const PartitionId partition = part.partition;
  if (part.set_aside) set_aside_.Add(partition);
  if (part.staged && !part.replaces()) return last_;  // all of the state is in the last part
  installing_.Set(partition, part.staged);
  states_.erase(partition);
  ends_[partition] = {0, 0};
  uint64_t name = 0;
  const bool last = part.next.empty();
  const bool known = NumberIn(part.bytes, NamesOfAll().states.size(), &name);
  const std::shared_ptr<const State> state = known ? NamesOfAll().states[name] : nullptr;
  if (last) ends_[partition] = {part.sequence, part.chain};
  OnDisk([this, partition, last, state, sequence = part.sequence, chain = part.chain](Disk* disk) {
    states_.erase(partition);
    Log& log = (*disk)[partition];
    const replication::Kept kept = log.kept;
    log = Log();
    log.kept = kept;
    if (!last) return;
    log.first = sequence;
    log.first_chain = chain;
    log.base = state;
  });
  return last_;
}

// Until it is asked again.
bool JournalStore::IsInstalling(PartitionId partition) {
  const bool installing = installing_.Has(partition);
  installing_.Remove(partition);
  return installing;
}

}  // namespace skein::shard

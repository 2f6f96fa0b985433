#include "broker/shard/catalog/stored_table.h"

#include "broker/access/catalog/messages.h"
#include "broker/base/check.h"

namespace skein::catalog {

void StoredTable::Load(const Table& known) {
  Close();
  phase_ = Phase::kLoading;
  other_ = known;
  if (!asked_) ReadPage({EntryKind::kProposal});
}

void StoredTable::Close() {
  phase_ = Phase::kClosed;
  table_ = other_ = {};
  head_.reset();
  heads_.clear();
  saved_ = {};
  outdated_ = asked_;
}

void StoredTable::ReadPage(session::EntryName from) {
  asked_ = true;
  journal_.store().ReadEntries({partition_, std::move(from), kLastCatalogKind, last_});
}

void StoredTable::OnPage(session::EntryPage page) {
  asked_ = false;
  if (std::exchange(outdated_, false)) {
    if (phase_ == Phase::kLoading) ReadPage({EntryKind::kProposal});
    return;
  }
  SKEIN_CHECK(phase_ == Phase::kLoading);
  std::vector<Write> writes;
  for (session::StoredEntry& entry : page.entries) {
    if (entry.name.kind == EntryKind::kProposal) {
      proposals_.push_back(std::move(entry));
    } else if (entry.name.kind == EntryKind::kCatalogHead) {
      head_ = DecodePosition(entry.value);
      if (head_ == other_.position()) return EndLoading(other_);
    } else {
      writes.push_back({entry.name.kind, std::move(entry.name.key), std::move(entry.value),
                        entry.revision, entry.created});
    }
  }
  // The store reads the next page while this one is worked on.
  if (page.next) ReadPage(*std::move(page.next));
  const Position headless = writes.empty() ? table_.position() : kPartial;
  table_ = table_.With(writes, head_.value_or(headless));
  if (!asked_) EndLoading(table_);
}

void StoredTable::EndLoading(Table table) {
  table_ = std::move(table);
  other_ = {};
  saved_ = table_.position();
  phase_ = Phase::kIdle;
}

void StoredTable::Append(const Step& step, const Table& after) {
  SKEIN_CHECK(idle());
  WriteAll(step.writes);
  WriteHead(step.to);
  table_ = after;
}

void StoredTable::Rewrite(const Table& target) {
  SKEIN_CHECK(idle());
  phase_ = Phase::kRewriting;
  other_ = target;
  cursor_ = {};
  heads_.clear();
  saved_ = kPartial;
}

bool StoredTable::Run() {
  const session::Lsn durable = Durable();
  for (; !heads_.empty() && heads_.front().first <= durable; heads_.pop_front())
    saved_ = heads_.front().second;
  if (phase_ != Phase::kRewriting || last_ > durable) return false;
  std::vector<Write> writes;
  const bool more = other_.Diff(table_, kSliceBytes, &cursor_, &writes);
  if (!writes.empty()) Record(session::EraseEntry{EntryKind::kCatalogHead, {}});
  WriteAll(writes);
  if (more) return true;
  WriteHead(other_.position());
  table_ = std::exchange(other_, {});
  phase_ = Phase::kIdle;
  return true;
}

void StoredTable::WriteAll(const std::vector<Write>& writes) {
  for (const Write& write : writes) {
    if (write.value) {
      Record(session::PutEntry{
          write.kind, write.key, *write.value, {}, write.revision, write.created});
    } else {
      Record(session::EraseEntry{write.kind, write.key});
    }
  }
}

void StoredTable::WriteHead(const Position& position) {
  Record(session::PutEntry{
      EntryKind::kCatalogHead, {}, EncodePosition(position), {}, position.revision});
  heads_.emplace_back(last_, position);
}

void StoredTable::Record(const session::RecordBody& body) {
  SKEIN_CHECK(partition_ == session::kNodeEntries || journal_.MayWrite(partition_));
  last_ = journal_.Appended(journal_.store().Append({partition_, 0}, body));
}

session::Lsn StoredTable::Durable() const {
  return partition_ == session::kNodeEntries ? journal_.store().durable() : journal_.durable();
}

}  // namespace skein::catalog

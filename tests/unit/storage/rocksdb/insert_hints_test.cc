// Appends to the log use insert hints. No range deletion may make RocksDB lose a frame by them.
#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <set>
#include <string>

#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "tests/unit/storage/rocksdb/temp_database.h"

namespace skein::storage {
namespace {

class InsertHintsTest : public testing::Test {
 protected:
  void Open() {
    database_.reset();
    auto opened = Database::Open(OptionsFor(temp_.path()));
    ASSERT_TRUE(opened.ok()) << Text(opened.status());
    database_ = *std::move(opened);
  }

  void Append(session::PartitionId partition, uint64_t sequence) {
    const std::string key(LogKey(partition, sequence).view());
    batch_.Put(database_->family(Family::kLog), key, "frame");
    expected_.insert(key);
  }

  void DeleteFrames(session::PartitionId partition, uint64_t from, uint64_t to) {
    const std::string begin(LogKey(partition, from).view());
    const std::string end(LogKey(partition, to).view());
    batch_.DeleteRange(database_->family(Family::kLog), begin, end);
    expected_.erase(expected_.lower_bound(begin), expected_.lower_bound(end));
  }

  // As the committer writes, or else as a checkpoint does.
  void Write(bool as_log) {
    const rocksdb::Status status =
        as_log ? database_->WriteLog({}, &batch_) : database_->db()->Write({}, &batch_);
    EXPECT_TRUE(status.ok());
    batch_.Clear();
  }

  void ExpectAllFrames() {
    std::set<std::string> found;
    const std::unique_ptr<rocksdb::Iterator> each(
        database_->db()->NewIterator({}, database_->family(Family::kLog)));
    for (each->SeekToFirst(); each->Valid(); each->Next())
      found.insert(each->key().ToString());
    EXPECT_TRUE(found == expected_) << found.size() << " frames, expected " << expected_.size();
  }

  void Crash() { database_->Abandon(); }

 private:
  const TempFolder temp_;
  std::unique_ptr<Database> database_;
  rocksdb::WriteBatch batch_;
  std::set<std::string> expected_;
};

TEST_F(InsertHintsTest, FramesSurviveRangeDeletionsAndACrash) {
  ASSERT_NO_FATAL_FAILURE(Open());
  std::minstd_rand random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same steps in every run
  for (uint64_t sequence = 10; sequence < 1'000; ++sequence) {
    const session::PartitionId partition = random() % 4;
    Append(partition, sequence);
    Write(/*as_log=*/true);
    if (sequence % 10 != 0) continue;
    DeleteFrames(partition, sequence - (random() % 10), sequence + 1);
    Append(partition, sequence);
    Write(/*as_log=*/sequence % 20 == 0);
  }
  ExpectAllFrames();
  Crash();
  ASSERT_NO_FATAL_FAILURE(Open());
  ExpectAllFrames();
}

}  // namespace
}  // namespace skein::storage

// One level of several tables, of which one cannot be read: no scan takes that for the end.
#include "storage/rocksdb/checked_db.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "storage/rocksdb/partition_copy.h"
#include "storage/rocksdb/store.h"
#include "storage/rocksdb/table_format.h"
#include "storage/rocksdb/verify.h"
#include "tests/unit/storage/rocksdb/temp_database.h"

namespace skein::storage {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

// Reads of one table fail, or hang.
class BadSectors final : public rocksdb::FileSystemWrapper {
 public:
  BadSectors() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "BadSectors"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
    if (status.ok() && path == table) *file = std::make_unique<Table>(std::move(*file), this);
    return status;
  }

  std::string table;
  std::atomic<bool> fails = false;
  std::atomic<bool> hangs = false;

 private:
  class Table final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    Table(std::unique_ptr<rocksdb::FSRandomAccessFile> file, BadSectors* disk)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), disk_(*disk) {}

    rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      disk_.hangs.wait(true);
      if (disk_.fails) return rocksdb::IOStatus::IOError(disk_.table);
      return target()->Read(offset, size, options, result, scratch, debug);
    }

   private:
    BadSectors& disk_;
  };
};

class CheckedDbTest : public ::testing::Test {
 protected:
  static constexpr int kTables = 3;
  static constexpr int kKeysATable = 10;
  static constexpr int kKeys = kTables * kKeysATable;

  // In partition 0.
  static std::string KeyOf(int number) { return std::string(2, '\0') + absl::StrCat(100 + number); }

  CheckedDbTest() {
    Open();
    for (int number = 0; number < kKeys; ++number) {
      EXPECT_TRUE(Put(database_.get(), Family::kQueue, KeyOf(number), "value", false).ok());
      if ((number + 1) % kKeysATable != 0) continue;
      EXPECT_TRUE(database_->db()->CompactRange({}, queue(), nullptr, nullptr).ok());
    }
    std::vector<rocksdb::LiveFileMetaData> tables;
    database_->db()->GetLiveFilesMetaData(&tables);
    EXPECT_EQ(tables.size(), size_t{kTables});
    for (const rocksdb::LiveFileMetaData& table : tables) {
      EXPECT_GT(table.level, 0);
      if (table.smallestkey == KeyOf(kKeysATable))
        middle_ = table.directory + "/" + table.relative_filename;
    }
    database_.reset();
    sound_ = ReadAll(middle_);
    disk_->table = middle_;
  }

  // Without a cache and with few descriptors: tables are opened and read when a scan gets to them.
  DatabaseOptions Options() const {
    DatabaseOptions options = OptionsFor(temp_.path());
    options.file_system = disk_;
    options.block_cache_bytes = 0;
    options.max_open_files = 20;
    return options;
  }

  void Open() {
    auto opened = Database::Open(Options());
    ASSERT_TRUE(opened.ok()) << opened.status();
    database_ = std::move(*opened);
  }

  void Damage(size_t at) {
    std::string bytes = sound_;
    bytes[at] ^= 1;
    WriteAll(middle_, bytes);
  }

  rocksdb::ColumnFamilyHandle* queue() { return database_->family(Family::kQueue); }
  std::unique_ptr<rocksdb::Iterator> NewIterator() {
    return std::unique_ptr<rocksdb::Iterator>(database_->db()->NewIterator({}, queue()));
  }

  // Forward and backward, with a newer key behind the gap that must not be shown.
  void ExpectScansToStopAtTheMiddle() {
    for (const int number : {0, kKeys - 1})
      database_->db()->Put({}, queue(), KeyOf(number), "newer");
    int count = 0;
    const auto forward = NewIterator();
    for (forward->SeekToFirst(); forward->Valid(); forward->Next())
      EXPECT_EQ(forward->key(), KeyOf(count++));
    EXPECT_THAT(forward->status().ToString(), HasSubstr(middle_));
    forward->SeekToFirst();
    EXPECT_FALSE(forward->status().ok()) << "a seek does not clear it";
    count = kKeys;
    const auto backward = NewIterator();
    for (backward->SeekToLast(); backward->Valid(); backward->Prev())
      EXPECT_EQ(backward->key(), KeyOf(--count));
    EXPECT_THAT(backward->status().ToString(), HasSubstr(middle_));
  }

  const TempFolder temp_;
  const std::shared_ptr<BadSectors> disk_ = std::make_shared<BadSectors>();
  std::unique_ptr<Database> database_;
  std::string middle_;
  std::string sound_;
};

TEST_F(CheckedDbTest, SoundTablesAreReadToTheirEnd) {
  Open();
  int count = 0;
  const auto each = NewIterator();
  for (each->SeekToFirst(); each->Valid(); each->Next())
    ++count;
  EXPECT_EQ(count, kKeys);
  EXPECT_TRUE(each->status().ok());
}

TEST_F(CheckedDbTest, AWrongByteEndsAScanWithAnError) {
  Damage(10);
  Open();
  ExpectScansToStopAtTheMiddle();
}

TEST_F(CheckedDbTest, ItDoesSoForToolsToo) {
  Damage(10);
  database_ = *Database::OpenForInspection(temp_.path());
  const auto each = NewIterator();
  for (each->SeekToFirst(); each->Valid();)
    each->Next();
  EXPECT_THAT(each->status().ToString(), HasSubstr(middle_));
}

TEST_F(CheckedDbTest, AnErrorOfTheDiskEndsAScanWithAnError) {
  Open();
  disk_->fails = true;
  ExpectScansToStopAtTheMiddle();
}

TEST_F(CheckedDbTest, ATableThatWasCutEndsAScanWithAnError) {
  Open();
  std::filesystem::resize_file(middle_, 20);
  ExpectScansToStopAtTheMiddle();
}

TEST_F(CheckedDbTest, ACopyForAnotherNodeIsNeverShort) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  Damage(10);
  Open();
  EXPECT_DEATH(ReadStatePart(database_.get(), nullptr, {}), "copying a partition: Corruption");
}

TEST_F(CheckedDbTest, ACompactionKeepsADamagedTableAndStopsAllWrites) {
  Damage(10);
  Open();
  ASSERT_TRUE(Put(database_.get(), Family::kQueue, KeyOf(kKeysATable), "newer").ok());
  EXPECT_TRUE(database_->db()->CompactRange({}, queue(), nullptr, nullptr).IsCorruption());
  EXPECT_TRUE(Put(database_.get(), Family::kLog, "key", "value").IsCorruption());
  EXPECT_TRUE(std::filesystem::exists(middle_));
}

TEST_F(CheckedDbTest, VerifyNamesTheTableForAWrongByteInAnyBlock) {
  ASSERT_THAT(VerifyStore(temp_.path()).problems, testing::Not(Contains(HasSubstr(middle_))));
  for (size_t at = 0; at < sound_.size() - kTableFooterBytes; at += 13) {
    Damage(at);
    EXPECT_THAT(VerifyStore(temp_.path()).problems, Contains(HasSubstr(middle_))) << at;
  }
}

TEST_F(CheckedDbTest, AFooterIsKnownByItsFormatAndThePlacesThatItNames) {
  const size_t offset = sound_.size() - kTableFooterBytes;
  const std::string footer = sound_.substr(offset);
  EXPECT_TRUE(IsTableFooter(footer, offset));
  for (const size_t at : {size_t{0}, size_t{1}, size_t{3}, size_t{41}, kTableFooterBytes - 1}) {
    std::string wrong = footer;
    wrong[at] ^= 1;
    EXPECT_FALSE(IsTableFooter(wrong, offset)) << at;
  }
}

TEST_F(CheckedDbTest, AReadThatHangsMakesTheStoreBusyUntilItEnds) {
  StoreOptions options;
  options.database = Options();
  const std::unique_ptr<Store> store = *Store::Open(options);
  Database* const database = store->database();
  disk_->hangs = true;
  std::thread reader([database] { Get(database, Family::kQueue, KeyOf(kKeysATable)); });
  const absl::Time deadline = absl::Now() + absl::Minutes(1);
  while (database->reads().oldest_ms() < 50 && absl::Now() < deadline)
    absl::SleepFor(absl::Milliseconds(1));
  EXPECT_EQ(Get(database, Family::kQueue, KeyOf(0)), "value");
  EXPECT_GE(store->Busy(), 50) << "a later read that ends does not hide it";
  disk_->hangs = false;
  disk_->hangs.notify_all();
  reader.join();
  EXPECT_EQ(database->reads().oldest_ms(), 0);
}

}  // namespace
}  // namespace skein::storage

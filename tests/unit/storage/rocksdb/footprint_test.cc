// A store whose content is replaced again and again needs no more memory or disk than at first.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "storage/rocksdb/session_rows.h"
#include "tests/unit/storage/rocksdb/temp_database.h"

namespace skein::storage {
namespace {

constexpr uint64_t kMiB = 1u << 20;

class Footprint : public ::testing::Test {
 protected:
  void SetUp() override { Open(DatabaseOptions()); }

  void Open(DatabaseOptions options) {
    database_.reset();
    options.data_dir = temp_.path();
    auto opened = Database::Open(options);
    ASSERT_TRUE(opened.ok()) << Text(opened.status());
    database_ = std::move(*opened);
  }

  // Writes the same keys each time, and leaves them in sorted files without older versions.
  void Replace(uint64_t mebibytes) {
    std::minstd_rand random;
    std::string value(4096, 'v');  // it can be compressed to a quarter
    for (uint64_t i = 0; i < mebibytes * 256; ++i) {
      std::generate_n(value.begin(), 1024, [&] { return static_cast<char>(random()); });
      ASSERT_TRUE(Put(database_.get(), Family::kQueue, std::to_string(i), value,
                      /*sync=*/false, /*wal=*/false)
                      .ok());
    }
    Compact(Family::kQueue);
  }

  void Compact(Family family) {
    ASSERT_TRUE(
        database_->db()->CompactRange({}, database_->family(family), nullptr, nullptr).ok());
  }

  void CompactAnotherFamily() {
    for (const char* value : {"old", "new"}) {
      ASSERT_TRUE(Put(database_.get(), Family::kState, "key", value).ok());
      Compact(Family::kState);
    }
  }

  void Read(uint64_t mebibytes) {
    for (uint64_t i = 0; i < mebibytes * 256; ++i)
      ASSERT_EQ(Get(database_.get(), Family::kQueue, std::to_string(i)).size(), 4096u);
  }

  void Write(SessionRows* rows) {
    rocksdb::WriteBatch batch;
    rows->Write(&batch);
    ASSERT_TRUE(database_->db()->Write({}, &batch).ok());
  }

  const TempFolder temp_;
  std::unique_ptr<Database> database_;
};

TEST_F(Footprint, TheCacheDoesNotFillWithBlocksOfDeletedFiles) {
  for (int round = 0; round < 20; ++round) {
    Replace(2);
    Read(2);
  }
  EXPECT_LT(database_->memory(), 16 * kMiB);
}

TEST_F(Footprint, TheCacheKeepsBlocksOfLiveFilesOverACompaction) {
  Replace(16);
  Read(8);
  CompactAnotherFamily();
  EXPECT_GT(database_->memory(), 8 * kMiB);
}

TEST_F(Footprint, TheCacheMayHoldMoreThanCompressedFilesTake) {
  DatabaseOptions options;
  options.write_buffer_bytes = kMiB;
  Open(options);
  for (int round = 0; round < 2; ++round)  // the first one finds no level that is compressed
    Replace(24);
  Read(24);
  CompactAnotherFamily();
  EXPECT_GT(database_->memory(), 24 * kMiB);
}

// The manifest records the first and last key of each file ever made; long keys stand for months.
TEST_F(Footprint, TheManifestDoesNotGrowWithTheDatabasesAge) {
  for (int round = 0; round < 24; ++round) {
    ASSERT_TRUE(Put(database_.get(), Family::kQueue, std::string(kMiB / 4, 'k'), "v").ok());
    Compact(Family::kQueue);
  }
  uint64_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(temp_ / "db")) {
    if (file.path().filename().string().starts_with("MANIFEST")) bytes += file.file_size();
  }
  EXPECT_GT(bytes, 0u);
  EXPECT_LT(bytes, 12 * kMiB);
}

TEST_F(Footprint, RowsOfOfflineSessionsLeaveMemory) {
  SessionRows rows(database_.get(), 1, /*max_clean=*/1'000);
  for (uint64_t number = 1; number <= 100; ++number) {
    CachedRow* const cached = rows.Load({0, number});
    rows.Create(cached);
    rows.Touch(cached);
    if (number <= 90) cached->row.disconnected_at = 5;
  }
  Write(&rows);
  Write(&rows);
  EXPECT_EQ(rows.size(), 10u);
  EXPECT_EQ(rows.Load({0, 1})->row.disconnected_at, 5);
}

TEST_F(Footprint, RowsOfDeletedSessionsLeaveMemory) {
  SessionRows rows(database_.get(), 1, /*max_clean=*/1'000);
  for (uint64_t number = 1; number <= 100; ++number) {
    CachedRow* const cached = rows.Load({0, number});
    rows.Create(cached);
    rows.Touch(cached);
  }
  Write(&rows);
  for (uint64_t number = 1; number <= 90; ++number) {
    CachedRow* const cached = rows.Load({0, number});
    rows.Touch(cached);
    cached->life = RowLife::kAbsent;
  }
  Write(&rows);
  // Until that batch is written a reader would find the session in the database.
  EXPECT_NE(rows.Peek({0, 1}), nullptr);
  CachedRow* const again = rows.Load({0, 2});
  rows.Create(again);
  rows.Touch(again);
  Write(&rows);
  EXPECT_EQ(rows.size(), 11u);
  EXPECT_EQ(rows.Load({0, 1})->life, RowLife::kAbsent);
  EXPECT_EQ(rows.Load({0, 2})->life, RowLife::kLive);
}

}  // namespace
}  // namespace skein::storage

// A node judges its disk by Store::Busy(), so every write of the committer has to count.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <rocksdb/file_system.h>

#include "tests/unit/storage/rocksdb/store_node.h"

namespace skein::storage {
namespace {

class HangingDisk final : public rocksdb::FileSystemWrapper {
 public:
  HangingDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "HangingDisk"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok() && path.ends_with(".log"))
      *file = std::make_unique<Log>(std::move(*file), this);
    return status;
  }

  void set_hangs(bool hangs) {
    hangs_ = hangs;
    hangs_.notify_all();
  }
  void AwaitHungSync() const { hung_.wait(false); }

 private:
  class Log final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    Log(std::unique_ptr<rocksdb::FSWritableFile> file, HangingDisk* disk)
        : FSWritableFileOwnerWrapper(std::move(file)), disk_(*disk) {}

    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
      if (disk_.hangs_) {
        disk_.hung_ = true;
        disk_.hung_.notify_all();
        disk_.hangs_.wait(true);
      }
      return target()->Sync(options, debug);
    }

   private:
    HangingDisk& disk_;
  };

  std::atomic<bool> hangs_ = false;
  std::atomic<bool> hung_ = false;
};

TEST(HungDiskTest, ASyncOfHousekeepingOnAnIdleStoreCounts) {
  const auto disk = std::make_shared<HangingDisk>();
  StoreOptions options;
  options.database.file_system = disk;
  StoreNode node(options);
  const mqtt::MessagePtr message = mqtt::Message::Make(
      {.topic = "t", .payload = "m", .expiry_seconds = 1, .received_at = 1'000});
  node.store().retained()->Put(message);
  ASSERT_TRUE(node.Settle(node.shard().AppendRetained(message)));

  disk->set_hangs(true);
  node.store().retained()->Sweep(/*now=*/10'000, /*max_steps=*/10);
  disk->AwaitHungSync();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  while (node.store().Busy() == 0 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  EXPECT_GT(node.store().Busy(), 0);
  disk->set_hangs(false);
}

}  // namespace
}  // namespace skein::storage

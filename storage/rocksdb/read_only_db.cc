#include "storage/rocksdb/read_only_db.h"

#include <stdlib.h>

#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/rocksdb/checked_db.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/overlay_db.h"
#include "storage/rocksdb/wal_check.h"

namespace skein::storage {
namespace {

// RocksDB would else write its messages into the store's folder.
class SilentLog : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

}  // namespace

absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenReadOnlyDb(
    rocksdb::Env* env, const std::string& data_dir,
    std::vector<rocksdb::ColumnFamilyHandle*>* handles) {
  const std::string path = data_dir + "/db";
  rocksdb::DBOptions options;
  options.env = env;
  options.info_log = std::make_shared<SilentLog>();
  options.max_open_files = -1;  // a file that a broker deletes meanwhile can still be read
  std::vector<std::string> names;
  rocksdb::Status status = CheckManifest(options.env->GetFileSystem().get(), path);
  if (status.ok()) status = rocksdb::DB::ListColumnFamilies(options, path, &names);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const char* name : kFamilyNames)
    families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  OpenedDb db = nullptr;
  std::string scratch;
  if (status.ok() && StoreInUse(data_dir)) {
    scratch = (std::filesystem::temp_directory_path() / "skeinmqctl.XXXXXX").string();
    if (mkdtemp(scratch.data()) == nullptr)
      return absl::UnavailableError(absl::StrCat("cannot make a folder like ", scratch));
    status = rocksdb::DB::OpenAsSecondary(options, path, scratch, families, handles, &db);
  } else if (status.ok()) {
    status = rocksdb::DB::OpenForReadOnly(options, path, families, handles, &db);
  }
  if (!status.ok()) {
    std::error_code ignored;
    if (!scratch.empty()) std::filesystem::remove_all(scratch, ignored);
    return absl::DataLossError(
        absl::StrCat("cannot read the database ", path, ": ", status.ToString()));
  }
  return MakeOverlayDb(MakeCheckedDb(&db), *handles, std::move(scratch));
}

}  // namespace skein::storage

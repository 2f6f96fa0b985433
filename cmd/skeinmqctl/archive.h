// Where backups are kept: a folder, or a bucket of S3.
//
// Purpose: files by name, written and read piece by piece. S3 is set up by the variables of the AWS
// tools (docs/backup-and-restore.md). Thread: confined. Limits: 5 GB a file in S3. Errors:
// NotFound: there is no such file; others name the place and say why.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/base/write_file.h"

namespace skein::ctl {

class Archive {
 public:
  using Source = std::function<std::optional<std::string>()>;  // the next piece; nothing: it failed
  using Sink = ByteSink;

  virtual ~Archive() = default;

  // Afterwards the file is durable. Nobody sees half of it.
  virtual absl::Status Put(const std::string& file, uint64_t bytes, const Source& source) = 0;
  virtual absl::Status Get(const std::string& file, const Sink& sink) = 0;
};

// place: s3://BUCKET/PREFIX, or a path.
absl::StatusOr<std::unique_ptr<Archive>> OpenArchive(const std::string& place);

// As WriteFile(), with the folders above it.
absl::Status WriteBackupFile(const std::string& file, const FileFiller& fill);

}  // namespace skein::ctl

// Where backups are kept: a folder, or a bucket of S3.
//
// Purpose: files by name, written and read piece by piece. S3 is set up by the variables of the AWS
// tools (docs/backup-and-restore.md). Thread: confined. Limits: 5 GB a file in S3. Errors:
// NotFound: there is no such file; Unavailable: another try may succeed; all name the place.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "broker/base/write_file.h"

namespace skein::ctl {

class Archive {
 public:
  // The piece that begins at an offset; nothing: it failed. A file may be read more than once, each
  // time from its start to its end.
  using Source = std::function<std::optional<std::string>(uint64_t offset)>;
  using Sink = ByteSink;

  virtual ~Archive() = default;

  // Afterwards the file is durable. Nobody sees half of it.
  virtual absl::Status Put(const std::string& file, uint64_t bytes, const Source& source) = 0;
  virtual absl::Status Get(const std::string& file, const Sink& sink) = 0;
  // For how long it is worth trying again after Unavailable.
  virtual absl::Duration patience() const = 0;
};

// place: s3://BUCKET/PREFIX, or a path.
absl::StatusOr<std::unique_ptr<Archive>> OpenArchive(const std::string& place);

// As WriteFile(), with the folders above it.
absl::Status WriteBackupFile(const std::string& file, const FileFiller& fill);

}  // namespace skein::ctl

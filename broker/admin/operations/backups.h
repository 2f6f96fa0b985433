// The operations that make, read and remove backups. Thread: values.
#pragma once

#include "broker/admin/operations/settings.h"

namespace skein::ops {

struct BackupCopy {
  SKEIN_OBJECT(BackupCopy);
  SKEIN_FIELD(std::optional<bool>, done);
  SKEIN_FIELD(std::optional<std::string>, path);
  SKEIN_FIELD(std::optional<uint64_t>, bytes);
  SKEIN_FIELD(std::optional<Map<uint64_t>>, files, "Of a temporary backup: the size of each file.");
};

struct NodeBackup : NodeOutcome, BackupCopy {
  SKEIN_OBJECT(NodeBackup);
  SKEIN_INHERIT(NodeOutcome, BackupCopy);
};

struct Backup : FromAllNodes {
  SKEIN_OBJECT(Backup);
  SKEIN_FIELD(std::vector<NodeBackup>, nodes);
  SKEIN_INHERIT(FromAllNodes);
  SKEIN_FIELD(std::optional<std::string>, error);
  SKEIN_FIELD(std::optional<std::string>, warning,
              "Why the backup may lack messages. Absent if it shows one moment of the whole "
              "cluster.");
};

// A step before the last one is answered with `epochs` alone, unless it fails.
struct BackupPart : BackupCopy {
  SKEIN_OBJECT(BackupPart);
  SKEIN_INHERIT(BackupCopy);
  SKEIN_FIELD(std::optional<std::string>, error);
  SKEIN_FIELD(std::optional<uint64_t>, epochs);  // grows with each change of a partition's owner
};

struct NewBackup {
  SKEIN_REQUEST(NewBackup);
  SKEIN_FIELD(std::string, name,
              "Of the folder: 1 to 64 of A-Z a-z 0-9 . _ -, not beginning with a dot.",
              {.required = true, .problem = "name: of the backup, a text"});
  SKEIN_FIELD(bool, temporary,
              "To be fetched: it is made in data_dir, and replaces the temporary one before. Needs "
              "the role admin.",
              {.problem = "temporary: true or false"});
};

struct CreateBackup : Operation {
  SKEIN_OPERATION(CreateBackup, .method = "POST", .path = "/api/v1/backup", .role = Role::kOperate,
                  .tag = "settings", .summary = "Make a backup of each node",
                  .statuses = {{409, "A node has refused it.", &TypeOf<Backup>}});
  using Body = NewBackup;
  using Answer = Backup;
};

struct BackUpNode : Operation {
  SKEIN_OPERATION(BackUpNode, .method = "POST", .path = "/api/v1/backup", .role = Role::kOperate,
                  .between_nodes = true);
  // With `name`, the node runs all steps. A single step has the name in `backup`, so that a release
  // without steps answers it with 400.
  struct Body {
    SKEIN_REQUEST(Body);
    SKEIN_FIELD(std::optional<std::string>, name);
    SKEIN_FIELD(std::string, step);
    SKEIN_FIELD(uint64_t, id);
    SKEIN_FIELD(std::string, backup);
    SKEIN_FIELD(bool, temporary);
  };
  using Answer = BackupPart;
};

struct OfBackup {
  SKEIN_REQUEST(OfBackup);
  SKEIN_FIELD(std::string, name);
};

struct ReadBackup : Operation {
  SKEIN_OPERATION(ReadBackup, .method = "GET", .path = "/api/v1/backup/{name}",
                  .role = Role::kAdmin, .tag = "settings",
                  .summary = "Read a piece of a temporary backup",
                  .statuses = {{200, "At most 1 MiB; nothing at the end of the file."},
                               {404, "There is no such node or file."}},
                  .content_type = "application/octet-stream");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, name);
    SKEIN_FIELD(std::optional<std::string>, node, "Default: the one that is asked.");
    SKEIN_FIELD(std::string, file, "As in `files`.");
    SKEIN_FIELD(uint64_t, offset, "In bytes.", {.problem = "offset: a number of bytes"});
  };
  using Nodes = PartsOf<Bytes>;
  using Answer = Bytes;
};

struct DeleteBackup : Operation {
  SKEIN_OPERATION(DeleteBackup, .method = "DELETE", .path = "/api/v1/backup/{name}",
                  .role = Role::kAdmin, .tag = "settings",
                  .summary = "Remove a temporary backup from each node",
                  .statuses = {{409, "A node has refused it.", &TypeOf<Backup>}});
  using Parameters = OfBackup;
  using Nodes = PartsOf<BackupPart>;
  using Answer = Backup;
};

}  // namespace skein::ops

// The port to this node's streams, and to the replays whose targets it has.
//
// Owner: cmd/. Thread: any of the API's. Errors: NotFound: it is not on this node; Unavailable: not
// now.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/declared_stream.h"
#include "broker/shard/streams/streams.h"

namespace skein::admin {

class StreamSource {
 public:
  struct Report {
    std::vector<DeclaredStream> declared;
    std::vector<shard::streams::Figures> served;
    std::vector<shard::streams::Readers::Progress> replays;
  };

  virtual ~StreamSource() = default;
  virtual absl::StatusOr<Report> Survey() = 0;
  virtual absl::StatusOr<std::shared_ptr<shard::streams::Look>> Read(
      const std::string& name, const shard::streams::LookQuery& query) = 0;
  // target: its client id. Both return when the change is durable.
  virtual absl::Status BeginReplay(const std::string& target,
                                   const session::StreamReader& replay) = 0;
  virtual absl::Status CancelReplay(const std::string& target, const std::string& name) = 0;
};

}  // namespace skein::admin

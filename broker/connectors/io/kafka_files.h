// The certificate files of a Kafka connector, as librdkafka can open them.
//
// Purpose: librdkafka opens files by their path, and takes no chain of certificates from memory. A
// file that is not plain PEM (UTF-16, indented) is given to it as a copy in memory, which has a
// path. Life: until rd_kafka_new() has returned. Thread: confined.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/connectors/spec.h"
#include "broker/net/pem_files.h"
#include "broker/net/socket.h"

namespace skein::connectors {

// Returns those files of a connector, of any type, that ReadPemFiles() has to read. Kafka also
// takes a folder or "probe" as its authorities, and an encrypted key with the property
// ssl.key.password.
net::PemFiles PemFilesOf(const Spec& spec);

class KafkaFiles {
 public:
  // `spec` with paths that librdkafka can open.
  absl::StatusOr<Spec> Prepare(Spec spec);

 private:
  absl::Status Substitute(const std::string& text, std::string* path);

  std::vector<net::Fd> copies_;
};

}  // namespace skein::connectors

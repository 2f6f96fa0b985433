// `skeinmqctl import`: mosquitto.conf as a configuration of SkeinMQ.
//
// Purpose: text in; YAML, notes and errors out. The command (import_command.cc) reads and writes
// the files. Thread: pure.
#pragma once

#include <string>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/mosquitto/conf.h"

namespace skein::mosquitto {

struct MosquittoImport {
  std::string yaml;                 // a node takes it; empty if there are errors
  std::vector<std::string> notes;   // what differs and what has no counterpart, in file order
  std::vector<std::string> errors;  // "mosquitto.conf:12: option '...': got ...; allowed: ..."
  config::Config config;            // what a node makes of `yaml`
};

// host: see ImportBridges(). admin_token_file: empty if the machine has none.
MosquittoImport ImportMosquitto(const SourceFile& file, const ReadFolder& read_folder,
                                std::string_view host, const std::string& admin_token_file);

}  // namespace skein::mosquitto

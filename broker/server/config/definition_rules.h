// How the definitions of a configuration fit together, and where they may stand.
//
// Purpose: a definition is a connector, a check, a declared queue, a receipt, a stamp, a format or
// a stream. The same rules hold for those of the files and of the catalog. Thread: pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "broker/server/config/config.h"
#include "broker/server/config/fields.h"
#include "broker/server/config/loader.h"
#include "broker/server/config/problems.h"

namespace skein::config {

// Their keys.
inline constexpr std::array<std::string_view, 7> kDefinitionKinds = {
    "connectors", "checks", "queues", "receipts", "stamps", "formats", "streams"};
bool IsDefinitionKind(std::string_view key);
// Returns true if the key may stand in definitions_file. The keys that say who may log in or
// administer may not, because that file can have other authors than the main file.
bool FitsDefinitionsFile(const Field& key);
// The same with definitions_trusted.
bool FitsTrustedFile(const Field& key);

// Warns of SQL and filters that are valid, but cannot mean what they say.
void ReviewDefinitions(const Config& config, Problems* problems);
// A part of Check().
void CheckDefinitions(const Config& config, Problems* problems);
// In streams.cc. The first returns why the stream cannot be declared, or nothing.
std::string FlawOfStream(const DeclaredStream& stream, const std::string& tenants_root);
inline constexpr std::string_view kNodesQuota = "limits.max_total_queued_bytes";
// Adds a warning if the stream cannot reach its max_bytes under that quota. 0 bytes: no limit.
void WarnOfQuota(const DeclaredStream& stream, std::string_view quota, uint64_t bytes,
                 std::vector<std::string>* warnings);
void CheckStreams(const Config& config, Problems* problems);

// Returns "FILE:LINE" of a record such as "checks[2]", or only the main file if that is not known.
std::string PlaceOfRecord(const Config& config, const std::string& file, const Origins& origins,
                          const std::string& record);

}  // namespace skein::config

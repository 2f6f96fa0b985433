// What the store holds as lines of JSON.
//
// Purpose: one form for inspect and export, see docs/backup-and-restore.md. Bytes that need not be
// text are base64; bytes that are no UTF-8 where text is due are replaced. Thread: any.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "broker/mqtt/message.h"
#include "broker/session/client_entry.h"
#include "broker/session/store.h"

namespace skein::ctl {

// pretty: over several lines, for people. All end with a line feed.
std::string JsonLine(const nlohmann::ordered_json& json, bool pretty = false);
std::string SessionJson(const session::SessionImage& image, bool pretty);
// A message of that client's queue.
std::string QueuedJson(const std::string& client_id, const session::StoredDelivery& delivery);
// Of presence or a will; and of the node's catalog.
std::string ClientEntryJson(const session::ClientEntry& entry);
// For the other entries of a partition.
std::string PartitionEntryJson(session::PartitionId partition, const session::StoredEntry& entry);
std::string CatalogEntryJson(const session::StoredEntry& entry);
std::string RetainedJson(const mqtt::Message& message);

}  // namespace skein::ctl

// The keys whose value is a list of records.
//
// Purpose: what an entry of each is made of. A new kind is a struct with a vector in Config, a list
// here and a key in keys.cc. Thread: constant data.
#pragma once

#include <array>
#include <string_view>

#include "broker/server/config/fields.h"

namespace skein::config {

extern const RecordList kListeners;  // in listener_url.cc
extern const RecordList kAuthenticators;
extern const RecordList kConnectors;  // in connector_fields.cc
extern const RecordList kTargets;     // likewise
extern const RecordList kBans;
extern const RecordList kReceipts;
extern const RecordList kStamps;
extern const RecordList kChecks;
extern const RecordList kPayloadFormats;  // in formats.cc
extern const RecordList kTopicLimits;
extern const RecordList kTopicMetrics;
extern const RecordList kDeclaredQueues;
extern const RecordList kStreams;  // in streams.cc
extern const RecordList kTenantList;
extern const RecordList kQueueRules;
extern const RecordList kAutoSubscriptions;
extern const RecordList kAdminTokens;

inline constexpr std::array<std::string_view, 3> kAdminRoles = {"read", "operate", "admin"};

// Of messages, bytes or connections a second.
inline constexpr Range kRates{0, 1'000'000'000};

}  // namespace skein::config

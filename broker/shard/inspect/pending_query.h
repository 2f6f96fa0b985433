// Which clients a publish still waits for: the question to one shard, and its answer. Thread:
// values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/base/types.h"

namespace skein::shard::inspect {

struct PendingPlace {
  uint32_t slot = 0;      // of a session
  uint64_t sequence = 0;  // in its queue; 0: at its beginning
};

struct PendingQuery {
  std::string id = {};         // the Correlation Data; empty: any
  std::string filter = {};     // empty: any topic
  std::string id_prefix = {};  // of the clients
  bool withdraws = false;
  bool force = false;  // see receipts::Withdrawal
  size_t rows = 0;     // the scan stops at so many; 0: it only counts
  TimeMs patience_ms = 0;
  PendingPlace from = {};
  bool counts_messages = false;  // instead of clients
  bool all_queues = false;       // also those of connectors, declared queues and dead letters
  // Their scheduled messages are selected whatever the topic.
  std::vector<std::string> scheduling_clients = {};
  std::string scheduling_user = {};
};

// A client's oldest message that the query selects.
struct PendingRow {
  std::string client_id;
  std::string message_id;
  std::string topic;
  TimeMs received_at = 0;
  bool connected = false;
  bool sent = false;
};

struct ScheduledRow {
  std::string topic;
  std::string id;  // empty: it has none
  TimeMs due_at = 0;
  TimeMs received_at = 0;
};

struct PendingReport {
  std::vector<PendingRow> rows;
  std::vector<ScheduledRow> scheduled_rows;
  uint64_t scheduled = 0;  // messages; after a withdrawal, those that were being published
  uint64_t clients = 0;   // for which a message waits; after a withdrawal, one that it had to leave
  uint64_t offline = 0;   // of those
  uint64_t messages = 0;  // in the queues of clients, with `counts_messages`
  // Messages by the name of the rule that delays them; after a withdrawal, those that were due.
  std::map<std::string, uint64_t> delayed;
  // The same for the other queues that `all_queues` adds, by their client ids.
  std::map<std::string, uint64_t> held;
  uint64_t withdrawn = 0;            // messages
  uint64_t unread = 0;               // sessions that are moving to another node
  std::string other_topic;           // of a message that has the id, but was left out
  std::optional<PendingPlace> next;  // nothing: the shard has no further session
};

}  // namespace skein::shard::inspect

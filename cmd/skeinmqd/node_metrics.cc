#include "cmd/skeinmqd/node_metrics.h"

#include <algorithm>

#include "broker/access/auth/catalog_bans.h"
#include "broker/admin/metrics/broker_metrics.h"
#include "broker/admin/metrics/process.h"
#include "broker/admin/metrics/tenant_metrics.h"
#include "broker/admin/metrics/topic_metrics.h"
#include "cmd/commit.h"
#include "cmd/skeinmqd/flags.h"

namespace skein {

using metrics::Sheet;

namespace {

// Of partitions: those that this node has, and those whose owner it cannot reach.
struct Rows {
  size_t all = 0;
  size_t led = 0;
  size_t unavailable = 0;
};

Rows CountRows(const cluster::ClusterView& view, const std::vector<shard::NodeNumber>& linked) {
  Rows rows;
  for (const auto& [row, copies] : view.table) {
    ++rows.all;
    if (row.node == view.status.number) {
      ++rows.led;
    } else if (std::find(linked.begin(), linked.end(), row.node) == linked.end()) {
      ++rows.unavailable;
    }
  }
  return rows;
}

void AddRechecks(const security::Security* security, Sheet* sheet) {
  std::map<std::string, auth::LoginWatch::Figures> all;
  if (security != nullptr) all = security->external_logins().figures();
  const auto fill = [&](metrics::Family family, auto figure) {
    for (const auto& [name, each] : all)
      family.Set({{"authenticator", name}}, figure(each));
  };
  fill(sheet->Gauge("skeinmq_recheck_logins", "Open logins that the node rechecks."),
       [](const auto& each) { return each.logins; });
  fill(sheet->Counter("skeinmq_recheck_revoked_total", "Logins that a recheck has ended."),
       [](const auto& each) { return each.revoked; });
  fill(sheet->Gauge("skeinmq_recheck_age_seconds",
                    "Time since all due rechecks last had their answers."),
       [](const auto& each) { return each.behind_ms / 1'000; });
}

}  // namespace

void NodeMetrics::NoteReload(bool done) {
  ++(done ? reloads_ : failed_reloads_);
  last_reload_done_ = done;
}

std::vector<std::string> NodeMetrics::PeersOf(const Parts& parts, size_t* self) const {
  std::vector<std::string> peers;
  if (parts.cluster == nullptr) return peers;
  for (const ops::Member& member : parts.cluster->View().status.members) {
    if (peers.size() <= member.number) peers.resize(member.number + size_t{1});
    peers[member.number] = member.node;
    if (member.self) *self = member.number;
  }
  return peers;
}

void NodeMetrics::AddBroker(const Parts& parts, Sheet* sheet) const {
  metrics::BrokerFigures figures;
  figures.totals = parts.broker->Totals();
  figures.shards = parts.broker->stats();
  for (const config::Listener& listener : config_.listeners)
    figures.listeners.push_back(listener.name);
  figures.peers = PeersOf(parts, &figures.self);
  {
    MutexLock lock(scrape_);
    if (const auto census = parts.broker->TakeCensus(kCensusMs)) census_ = *census;
    figures.census = census_;
  }
  const auto retained = parts.broker->retained()->stats();
  figures.retained_messages = retained.messages;
  figures.retained_bytes = retained.bytes;
  figures.now = parts.broker->Now();
  metrics::AddBroker(figures, sheet);
  sheet->Gauge("skeinmq_retained_messages_limit", "Retained messages that the node allows.",
               retained.max_messages);
  sheet->Gauge("skeinmq_retained_limit_bytes", "Bytes of retained messages that the node allows.",
               retained.max_bytes);
  sheet->Gauge("skeinmq_retained_deletions_bytes",
               "Memory that remembers deleted and expired retained messages.",
               retained.removal_bytes);
  sheet->Gauge("skeinmq_retained_deletions_limit_bytes",
               "Beyond it the oldest deletions are forgotten.", retained.max_removal_bytes);
  sheet->Gauge("skeinmq_sockets", "Client sockets that this node holds, relayed ones included.",
               uint64_t{parts.broker->connections()});
  metrics::AddCatalog(*parts.catalog, sheet);
  const shard::MemoryWatch& memory = parts.broker->memory();
  sheet->Gauge("skeinmq_client_memory_bytes", "Memory that clients use.", memory.used());
  sheet->Gauge("skeinmq_client_memory_limit_bytes",
               "What they may use; beyond it they are refused.", memory.limit());
}

// Without a store the families are named, and nothing is in them.
void NodeMetrics::AddStore(const storage::Store* store, Sheet* sheet) const {
  storage::StoreFigures figures;
  if (store != nullptr) figures = store->Figures();
  const auto count = [&](const char* name, const char* help, auto member) {
    metrics::Family family = sheet->Counter(name, help);
    if (store != nullptr) family.Set((store->stats().*member).load());
  };
  const auto gauge = [&](const char* name, const char* help, uint64_t value) {
    metrics::Family family = sheet->Gauge(name, help);
    if (store != nullptr) family.Set(value);
  };
  const auto histogram = [&](const char* name, const char* help, auto member, double unit) {
    metrics::Family family = sheet->Histogram(name, help);
    if (store != nullptr) family.Set({}, store->stats().*member, unit);
  };
  using Stats = storage::StoreStats;
  histogram("skeinmq_commit_batch_records", "Records that were made durable together.",
            &Stats::batch_records, 1);
  histogram("skeinmq_commit_seconds", "From taking records to telling that they are durable.",
            &Stats::commit, metrics::kMicro);
  histogram("skeinmq_fsync_seconds", "Writing records to the log and syncing it.", &Stats::fsync,
            metrics::kMicro);
  count("skeinmq_records_written_total", "Records that were made durable.",
        &Stats::records_written);
  count("skeinmq_records_cancelled_total", "Records acknowledged before they were written.",
        &Stats::records_cancelled);
  count("skeinmq_log_bytes_written_total", "Bytes of the partitions' logs.", &Stats::bytes_written);
  count("skeinmq_checkpoints_total", "Checkpoints of the state.", &Stats::checkpoints);
  count("skeinmq_queue_pages_read_total", "Pages of queues read from the disk.",
        &Stats::pages_read);
  count("skeinmq_write_stalls_total", "Times that the database slowed or stopped writing.",
        &Stats::write_stalls);
  gauge("skeinmq_write_stopped",
        "1 while new durable work is not taken: the disk is nearly full, or the database stopped.",
        figures.write_stopped ? 1 : 0);
  gauge("skeinmq_wal_bytes", "Bytes of the write-ahead logs on disk.", figures.wal_bytes);
  gauge("skeinmq_compaction_pending_bytes", "Bytes that compaction has yet to rewrite.",
        figures.compaction_pending_bytes);
  gauge("skeinmq_database_bytes", "Bytes of the database's sorted files.", figures.database_bytes);
  gauge("skeinmq_disk_free_bytes", "Free bytes of the disk of data_dir.", figures.disk_free_bytes);
  gauge("skeinmq_disk_size_bytes", "Size of that disk.", figures.disk_size_bytes);
}

void NodeMetrics::AddCluster(const Parts& parts, Sheet* sheet) const {
  std::map<std::string, uint64_t> members = {
      {"joining", 0}, {"active", 0}, {"stopping", 0}, {"draining", 0}, {"offline", 0}};
  Rows rows{parts.broker->partitions(), parts.broker->partitions(), 0};
  const auto view = parts.cluster == nullptr ? cluster::ClusterView() : parts.cluster->View();
  if (parts.cluster == nullptr) {
    members["active"] = 1;
  } else {
    for (const ops::Member& member : view.status.members)
      ++members[ops::TextOf(member.state)];
    rows = CountRows(view, parts.cluster->net().Linked());
  }
  metrics::Family states = sheet->Gauge("skeinmq_cluster_members", "Nodes of the cluster.");
  for (const auto& [state, count] : members)
    states.Set({{"state", state}}, count);
  sheet->Gauge("skeinmq_cluster_partitions", "Partitions of the cluster.", rows.all);
  sheet->Gauge("skeinmq_partitions_led", "Partitions that this node owns.", rows.led);
  sheet->Gauge("skeinmq_partitions_unavailable",
               "Partitions without an owner that this node can reach.", rows.unavailable);
  sheet->Gauge("skeinmq_partitions_at_risk",
               "Partitions that are on fewer living nodes than cluster.copies.",
               view.status.at_risk);
  sheet->Gauge("skeinmq_partitions_on_one_machine",
               "Partitions with several living copies that are all on one node.machine.",
               view.status.on_one_machine);
  sheet->Gauge(
      "skeinmq_partitions_below_min_copies",
      "Partitions that refuse messages since they have fewer copies than cluster.min_copies.",
      view.status.below_min);
  sheet->Gauge("skeinmq_partitions_lost",
               "Partitions whose last copy in sync this process has given up.", view.lost);
  sheet->Gauge("skeinmq_queue_leave_excess_bytes",
               "Queued bytes for which their next owners would have no room if this node left.",
               parts.cluster == nullptr ? 0 : parts.cluster->ExcessOfLeaving().bytes);
  sheet->Gauge("skeinmq_coordinator_silent_seconds",
               "For how long the coordinator has not answered; 0 while it does.",
               static_cast<double>(view.silent_ms) / 1'000);
  sheet->Gauge("skeinmq_coordinator_state_missing",
               "1 while the coordinator answers, but has no state of this cluster or an older one.",
               view.state_missing ? 1 : 0);
  sheet->Gauge("skeinmq_coordinator_lease",
               "1 while etcd counts on this node, and always without etcd.",
               view.status.lease.value_or(true) ? 1 : 0);
}

void NodeMetrics::AddLinks(const Parts& parts, Sheet* sheet) const {
  std::vector<cluster::LinkFigures> links;
  if (parts.cluster != nullptr) links = parts.cluster->net().Figures();
  using Link = cluster::LinkFigures;
  const auto by_peer = [&](metrics::Family family, auto figure) {
    for (const Link& link : links)
      family.Set({{"peer", link.member.node}}, link.*figure);
  };
  by_peer(sheet->Gauge("skeinmq_peer_up", "1 while there is a link to the peer."), &Link::up);
  metrics::Family bytes =
      sheet->Counter("skeinmq_peer_bytes_total", "Approximate bytes to and from the peer.");
  for (const Link& link : links) {
    bytes.Set({{"peer", link.member.node}, {"direction", "in"}}, link.bytes_in);
    bytes.Set({{"peer", link.member.node}, {"direction", "out"}}, link.bytes_out);
  }
  by_peer(sheet->Counter("skeinmq_peer_segments_total", "TCP segments with mail sent to the peer."),
          &Link::segments_sent);
  by_peer(sheet->Counter("skeinmq_peer_lost_segments_total", "Those of them that were lost."),
          &Link::segments_lost);
  metrics::Family round_trips =
      sheet->Histogram("skeinmq_peer_round_trip_seconds",
                       "From a question on the link to its answer, once a second.");
  for (const Link& link : links)
    round_trips.Set({{"peer", link.member.node}}, link.round_trip, metrics::kMicro);
  sheet->Gauge("skeinmq_cluster_version_mismatch", "Linked peers that run another version.",

               std::count_if(links.begin(), links.end(), [](const cluster::LinkFigures& link) {
                 return link.up && link.release != config::Version();
               }));
}

void NodeMetrics::AddUsers(const Parts& parts, Sheet* sheet) {
  users::Directory* const users = parts.security == nullptr ? nullptr : parts.security->users();
  const users::Census::ByHash counts =
      users == nullptr ? users::Census::ByHash{} : users->census().UsersByHash();
  metrics::Family by_hash =
      sheet->Gauge("skeinmq_users", "Built-in users, by the kind of their newest password's hash.");
  for (size_t i = 0; i < counts.size(); ++i) {
    const std::string_view kind =
        i + 1 == counts.size() ? "none" : auth::NameOf(static_cast<auth::PasswordHash::Kind>(i));
    by_hash.Set({{"hash", std::string(kind)}}, counts[i]);
  }
  sheet->Gauge("skeinmq_user_bytes",
               "Memory of built-in users and roles, see limits.max_user_bytes.",
               users == nullptr ? 0 : users::BytesOf(users->catalog().table()));
  const users::UserLimits limits = users == nullptr ? users::UserLimits{0, 0} : users->limits();
  sheet->Gauge("skeinmq_user_limit_bytes", "limits.max_user_bytes, as it is in force.",
               limits.max_bytes);
  metrics::Family most =
      sheet->Gauge("skeinmq_catalog_limit_entries", "Entries that the catalog can hold.");
  most.Set({{"kind", "ban"}}, auth::CatalogBans::kMaxBans);
  most.Set({{"kind", "user"}}, limits.max_users);
  most.Set({{"kind", "role"}}, limits.max_users);
  most.Set({{"kind", "tenant"}}, tenants::kMaxTenants);
  metrics::AddTenants(users == nullptr ? nullptr : &users->tenants(), sheet);
}

void NodeMetrics::AddNode(const Parts& parts, Sheet* sheet) const {
  sheet->Gauge("skeinmq_build_info", "1, with the version, the commit and the name of the node.")
      .Set({{"version", config::Version()}, {"commit", Commit()}, {"node", config_.node_id}}, 1);
  metrics::Family expiry =
      sheet->Gauge("skeinmq_tls_certificate_not_after_timestamp_seconds",
                   "When a certificate expires or a revocation list is due, seconds since 1970.");
  for (const auto& [name, time] : expiries_.Get())
    expiry.Set({{"listener", name}}, time);
  AddRechecks(parts.security, sheet);
  sheet->Counter("skeinmq_worker_queue_full_total",
                 "Logins refused because security.worker_queue was full.",
                 parts.security == nullptr ? 0 : parts.security->refused_logins());
  sheet->Gauge(
      "skeinmq_clock_ahead_seconds",
      "How far the machine's clock has been set forward since the node started.",
      parts.security == nullptr ? 0 : static_cast<double>(parts.security->clock_ahead()) / 1'000);
  sheet->Counter("skeinmq_config_reloads_total", "Times that the configuration was read again.")
      .Set({{"result", "success"}}, reloads_.load())
      .Set({{"result", "failure"}}, failed_reloads_.load());
  sheet->Gauge("skeinmq_config_last_reload_successful", "1 unless the last of them failed.",
               last_reload_done_.load() ? 1 : 0);
  metrics::Family settings =
      sheet->Gauge("skeinmq_config_shared_info",
                   "1, with a digest of a key that must be the same on all nodes.");
  for (const auto& [key, digest] : digests_.Get()) {
    if (config::IsWholeKey(key)) settings.Set({{"key", key}, {"digest", digest}}, 1);
  }
  sheet->Counter("skeinmq_log_lines_dropped_total",
                 "Log lines lost because they came faster than they could be written.",
                 parts.log == nullptr ? 0 : parts.log->dropped());
  const auto admin = admin_ == nullptr ? admin::HttpServer::Figures() : admin_->figures();
  metrics::Family requests =
      sheet->Counter("skeinmq_admin_requests_total", "Answers of the admin listener, by status.");
  for (const auto& [status, count] : admin.answers)
    requests.Set({{"code", std::to_string(status)}}, count);
  sheet
      ->Counter("skeinmq_admin_connections_closed_total",
                "Connections of the admin listener that it closed without a whole answer.")
      .Set({{"reason", "overdue"}}, admin.overdue)
      .Set({{"reason", "displaced"}}, admin.displaced);
}

std::vector<prometheus::MetricFamily> NodeMetrics::Collect() const {
  const Parts parts = parts_.Get();
  Sheet sheet;
  AddNode(parts, &sheet);
  AddUsers(parts, &sheet);
  const metrics::ProcessFigures process = metrics::ReadProcess();
  metrics::AddProcess(process, &sheet);
  sheet.Gauge("skeinmq_start_time_seconds", "When the node started, seconds since 1970.",
              process.start_time);
  if (parts.broker == nullptr) return sheet.Take();  // it starts
  AddBroker(parts, &sheet);
  AddStore(parts.store, &sheet);
  AddCluster(parts, &sheet);
  AddLinks(parts, &sheet);
  parts.connectors->AddMetrics(&sheet);
  metrics::AddTopics(parts.broker->topic_meters(), &sheet);
  metrics::Family failures =
      sheet.Counter("skeinmq_check_failures_total", "Messages that have failed a check.");
  for (const rules::Check& check : parts.broker->checks())
    failures.Set({{"check", check.name}, {"action", std::string(check.action())}},
                 check.failures->load());
  return sheet.Take();
}

}  // namespace skein

skein_subdirectories(base catalog mqtt session routing replication auth tenants users trace net metrics connectors config security mosquitto
  logins admin process rules)

# One shard: its kernel and its subjects, see docs/internals/architecture.md.
skein_library(shard_core UNIT core
  SOURCES
    topology/cluster_map.cc topology/node_queues.cc topology/node_routes.cc
    shard/ack_wait.cc shard/connection_table.cc shard/departed_clients.cc shard/incident_log.cc shard/journal.cc shard/permissions.cc
    shard/queue_budgets.cc shard/queue_reader.cc shard/quota.cc shard/session_table.cc
    publish/ack_tracker.cc publish/dedup_window.cc publish/deliverer.cc publish/dispatcher.cc publish/fanout.cc publish/forwarder.cc
    publish/hint_queue.cc publish/hint_target.cc publish/job_search.cc publish/promises.cc publish/publish_handler.cc
    publish/publish_intake.cc publish/qos0_upgrade.cc publish/sender.cc
    queues/delivery_ends.cc queues/full_queues.cc queues/queue_trimmer.cc queues/quota_enforcer.cc queues/stored_queues.cc
    groups/backlog_owners.cc groups/backlog_receiver.cc groups/ended_sessions.cc groups/group_backlogs.cc groups/group_offers.cc
    groups/job_copies.cc groups/job_window.cc groups/member_chooser.cc
    groups/paused_groups.cc groups/share_picker.cc groups/workers.cc
    groups/declared_queues.cc
    publish/retained_quorum.cc
    retained/retained_feed.cc retained/retained_replay.cc
    routes/route_counts.cc routes/route_order.cc routes/route_replica.cc routes/stale_routes.cc routes/table_sender.cc
    routes/unwanted_routes.cc
    clients/access.cc clients/admission.cc clients/backlogs.cc clients/claims.cc clients/client_entries.cc clients/client_history.cc
    clients/client_io.cc clients/client_registry.cc clients/clients.cc clients/connect_handler.cc clients/forced_closes.cc
    clients/edge_permits.cc clients/edge_router.cc
    clients/lifecycle.cc clients/load_shedder.cc clients/packet_handler.cc clients/packet_reader.cc clients/persisted_wills.cc
    clients/rate_limiter.cc clients/relayed_clients.cc clients/relays.cc clients/session_manager.cc clients/subscribe_handler.cc
    clients/timers.cc clients/wills.cc
    partition/copies.cc partition/copy_table.cc partition/handover.cc partition/log_receiver.cc partition/log_sender.cc
    partition/partition_loader.cc partition/payload_exchange.cc
    inspect/client_scan.cc inspect/client_search.cc
    tenants/mount.cc tenants/seats.cc
    node/core.cc node/parts.cc
  COLD_SOURCES
    topology/connected_users.cc topology/holdings.cc
    shard/client_log.cc shard/diagnostics.cc shard/heavy_users.cc shard/tracing.cc
    queues/drop_report.cc queues/user_scale.cc
    groups/borrower.cc groups/lender.cc groups/queue_advice.cc groups/queue_followers.cc
    groups/ack_deadlines.cc groups/dead_letter_replays.cc groups/job_failures.cc groups/job_purges.cc
    groups/job_puller.cc groups/job_reader.cc groups/job_taker.cc groups/ordered_moves.cc groups/transit_queue.cc
    receipts/pending_receipts.cc receipts/receipt.cc receipts/receipts.cc receipts/withdrawals.cc
    retained/anti_entropy.cc retained/comparison.cc retained/range_sender.cc retained/retained_range.cc retained/sys_topics.cc
    stamps/stamps.cc
    tenants/module/tenant_purge.cc tenants/module/tenant_queues.cc
    routes/enlistment.cc routes/route_check.cc
    clients/client_drain.cc clients/client_events.cc clients/listeners.cc clients/presence.cc clients/resumption.cc
    clients/dismissals.cc clients/surplus_clients.cc partition/wind_down.cc
    partition/cluster_events.cc partition/row_proposer.cc partition/snapshot_sender.cc
    catalog/keeper/catalog_feed.cc catalog/keeper/catalog_keeper.cc catalog/keeper/catalog_owner.cc catalog/keeper/catalog_peers.cc
    catalog/keeper/catalog_proposals.cc catalog/keeper/catalog_requests.cc catalog/keeper/stored_table.cc
    inspect/census.cc inspect/diagnosis.cc inspect/evidence_scan.cc inspect/explain.cc inspect/operator_desk.cc inspect/password_scan.cc
    inspect/question_queue.cc inspect/route_scan.cc inspect/work_queue_scan.cc
    node/startup.cc
  PUBLIC_DEPS skein::auth skein::base skein::mqtt skein::replication skein::routing skein::session skein::trace absl::flat_hash_map
    skein::catalog skein::net skein::rules skein::tenants
    absl::btree absl::flat_hash_set absl::node_hash_map
  DEPS absl::hash absl::strings absl::time nlohmann_json::nlohmann_json)

# Its threads, sockets and clocks.
skein_library(shard UNIT core
  SOURCES
    shard/memory_watch.cc
    node/acceptor.cc node/inbox.cc node/peer_links.cc node/shard.cc
  COLD_SOURCES node/broker.cc
  PUBLIC_DEPS skein::net skein::shard_core absl::status absl::statusor)

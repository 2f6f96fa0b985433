skein_subdirectories(replication trace)

# One shard: its kernel and its subjects, see docs/internals/architecture.md.
skein_library(shard_core UNIT core
  SOURCES
    topology/cluster_map.cc topology/definition_index.cc topology/node_queues.cc topology/node_routes.cc topology/recent_writes.cc
    kernel/access.cc kernel/ack_wait.cc kernel/client_entries.cc kernel/connection_table.cc kernel/departed_clients.cc
    kernel/incident_log.cc kernel/journal.cc kernel/mount.cc kernel/permissions.cc kernel/queue_budgets.cc kernel/queue_reader.cc
    kernel/quota.cc kernel/seats.cc kernel/session_table.cc kernel/waiting_callers.cc kernel/will_rules.cc
    acks/ack_tracker.cc acks/dedup_window.cc
    retained/known_values.cc retained/missed_writes.cc retained/outdated_topics.cc retained/retained.cc retained/retained_corrections.cc
    retained/retained_feed.cc retained/retained_quorum.cc retained/retained_replay.cc retained/retained_writer.cc
    retained/unfinished_publishes.cc
    queues/connector_holds.cc queues/delivery_ends.cc queues/portions.cc queues/qos0_upgrade.cc queues/queue_trimmer.cc
    queues/stored_queues.cc queues/tenant_caps.cc
    groups/backlog_owners.cc groups/job_copies.cc groups/job_window.cc groups/member_chooser.cc groups/paused_groups.cc
    groups/share_picker.cc groups/workers.cc
    route_sync/route_counts.cc route_sync/route_order.cc route_sync/route_replica.cc route_sync/stale_routes.cc route_sync/table_sender.cc
    route_sync/unwanted_routes.cc
    publish/deliverer.cc publish/dispatcher.cc publish/fanout.cc publish/forwarder.cc publish/hint_queue.cc publish/hint_target.cc
    publish/job_search.cc publish/planner.cc publish/promises.cc publish/publish_intake.cc publish/retained_outlet.cc
    publish/sender.cc publish/taken_messages.cc
    jobs/backlog_receiver.cc jobs/ended_sessions.cc jobs/group_backlogs.cc jobs/group_offers.cc
    jobs/inherited_jobs.cc jobs/lanes.cc jobs/ordered_queues.cc
    jobs/ordered_workers.cc
    clients/admission.cc clients/backlogs.cc clients/claims.cc clients/client_history.cc clients/client_io.cc clients/client_registry.cc
    clients/clients.cc clients/connect_handler.cc clients/declared_queues.cc clients/edge_permits.cc clients/edge_router.cc
    clients/forced_closes.cc clients/lifecycle.cc clients/load_shedder.cc clients/packet_handler.cc clients/packet_reader.cc
    clients/persisted_wills.cc clients/publish_handler.cc clients/rate_limiter.cc clients/relayed_clients.cc clients/relays.cc
    clients/session_manager.cc clients/subscribe_handler.cc clients/timers.cc clients/topic_questions.cc clients/wills.cc
    quotas/full_portions.cc quotas/full_queues.cc quotas/quota_enforcer.cc
    partition/copies.cc partition/copy_table.cc partition/handover.cc partition/log_receiver.cc partition/log_sender.cc
    partition/partition_loader.cc partition/payload_exchange.cc
    inspect/client_scan.cc inspect/client_search.cc
    node/core.cc node/parts.cc
  COLD_SOURCES
    stamps/stamps.cc
    topology/connected_users.cc topology/holdings.cc topology/sys_topics.cc
    kernel/client_log.cc kernel/diagnostics.cc kernel/end_cause.cc kernel/heavy_users.cc kernel/tracing.cc
    catalog/catalog_feed.cc catalog/catalog_keeper.cc catalog/catalog_owner.cc catalog/catalog_peers.cc catalog/catalog_proposals.cc
    catalog/catalog_requests.cc catalog/stored_table.cc
    retained/anti_entropy.cc retained/comparison.cc retained/failure_review.cc retained/range_sender.cc retained/retained_range.cc
    receipts/pending_receipts.cc receipts/receipt.cc receipts/receipts.cc
    schedule/envelope.cc schedule/room.cc schedule/schedule.cc
    queues/drop_report.cc
    publish/due_messages.cc
    groups/borrower.cc groups/job_reader.cc groups/queue_advice.cc groups/queue_followers.cc
    route_sync/enlistment.cc route_sync/route_check.cc
    jobs/ack_deadlines.cc jobs/dead_letter_replays.cc jobs/job_failures.cc jobs/job_puller.cc jobs/job_purges.cc jobs/job_taker.cc
    jobs/jobs.cc jobs/lender.cc jobs/ordered_moves.cc jobs/queue_walker.cc jobs/transit_queue.cc
    streams/choice.cc streams/eraser.cc streams/feeder.cc streams/keeper.cc streams/pull.cc streams/readers.cc streams/server.cc
    streams/sources.cc streams/stream.cc streams/streams.cc streams/wish.cc
    clients/client_drain.cc clients/client_events.cc clients/dismissals.cc clients/listeners.cc clients/presence.cc clients/resumption.cc
    clients/auto_filters.cc clients/held_wills.cc clients/will_doubts.cc clients/will_logins.cc clients/surplus_clients.cc
    quotas/tenant_queues.cc quotas/user_scale.cc
    partition/cluster_events.cc partition/row_proposer.cc partition/snapshot_sender.cc partition/wind_down.cc
    inspect/census.cc inspect/diagnosis.cc inspect/evidence_scan.cc inspect/explain.cc inspect/operator_desk.cc inspect/password_scan.cc
    inspect/filling_queue.cc inspect/fullest_queues.cc inspect/pending_scans.cc inspect/queue_forecast.cc inspect/scheduled_scans.cc
    inspect/dead_letter_sweeps.cc inspect/question_queue.cc inspect/route_scan.cc inspect/withdrawals.cc inspect/work_queue_scan.cc
    node/session_purge.cc node/startup.cc node/tenant_purge.cc
  PUBLIC_DEPS skein::auth skein::base skein::mqtt skein::replication skein::routing skein::session skein::trace absl::flat_hash_map
    skein::catalog skein::net skein::rules skein::tenants
    absl::btree absl::flat_hash_set absl::node_hash_map
  DEPS absl::hash absl::strings absl::time nlohmann_json::nlohmann_json skein::entries_proto)

# Its threads, sockets and clocks.
skein_library(shard UNIT core
  SOURCES
    kernel/memory_watch.cc
    node/acceptor.cc node/handshake_queue.cc node/inbox.cc node/peer_links.cc node/shard.cc
  COLD_SOURCES node/broker.cc
  PUBLIC_DEPS skein::net skein::shard_core absl::status absl::statusor)

skein_subdirectories(base catalog mqtt session routing replication auth users trace net metrics connectors config security mosquitto admin
  process)

# One shard: its parts in the order in which they may include each other, see docs/internals/architecture.md.
skein_library(shard_core UNIT core
  SOURCES
    topology/cluster_map.cc topology/node_queues.cc topology/node_routes.cc topology/route_order.cc
    shard/access.cc shard/commit_delay.cc shard/departed_clients.cc shard/queue_budgets.cc shard/state.cc shard/tables.cc shard/tracing.cc
    dispatch/ack_tracker.cc dispatch/dedup_window.cc dispatch/deliverer.cc dispatch/fanout.cc dispatch/group_holders.cc
    dispatch/offer_taker.cc dispatch/queue_trimmer.cc dispatch/sender.cc dispatch/share_picker.cc dispatch/stored_queues.cc
    forwarding/dispatcher.cc forwarding/forwarder.cc forwarding/full_queues.cc forwarding/group_offers.cc forwarding/hint_queue.cc
    forwarding/hint_target.cc forwarding/paused_groups.cc forwarding/retained_feed.cc forwarding/route_counts.cc forwarding/route_replica.cc
    protocol/admission.cc protocol/backlogs.cc protocol/claims.cc protocol/client_entries.cc protocol/client_history.cc
    protocol/client_registry.cc protocol/connect_handler.cc protocol/ended_sessions.cc protocol/group_backlogs.cc protocol/insured_wills.cc
    protocol/lifecycle.cc protocol/packet_handler.cc protocol/packet_reader.cc protocol/promises.cc protocol/publish_handler.cc
    protocol/queue_keeper.cc protocol/rate_limiter.cc protocol/retained_replay.cc protocol/session_manager.cc protocol/subscribe_handler.cc
    protocol/forced_closes.cc protocol/timers.cc protocol/wills.cc
    partition/copies.cc partition/copy_table.cc partition/handover.cc partition/log_receiver.cc partition/log_sender.cc
    partition/partition_loader.cc partition/payload_exchange.cc
    clients/client_io.cc clients/clients.cc clients/load_shedder.cc clients/relayed_clients.cc clients/relays.cc
    shard/incident_log.cc shard/queue_reader.cc shard/incidents.cc inspect/client_scan.cc inspect/client_search.cc
    node/core.cc
  COLD_SOURCES
    topology/connected_users.cc topology/holdings.cc
    retained/sys_topics.cc
    shard/client_log.cc shard/connector_tracing.cc shard/heavy_users.cc
    dispatch/drop_report.cc
    forwarding/forwarder_traces.cc forwarding/route_check.cc
    protocol/client_events.cc protocol/presence.cc protocol/resumption.cc protocol/user_scale.cc
    partition/catalog_feed.cc partition/catalog_keeper.cc partition/catalog_owner.cc partition/catalog_peers.cc
    partition/catalog_proposals.cc partition/catalog_requests.cc partition/cluster_events.cc partition/row_proposer.cc
    partition/snapshot_sender.cc partition/stored_table.cc
    inspect/census.cc inspect/diagnosis.cc inspect/evidence_scan.cc inspect/explain.cc inspect/operator_desk.cc
    inspect/password_scan.cc inspect/question_queue.cc inspect/route_scan.cc
    clients/client_drain.cc clients/listeners.cc
    node/startup.cc
  PUBLIC_DEPS skein::auth skein::base skein::mqtt skein::replication skein::routing skein::session skein::trace absl::flat_hash_map
    skein::catalog skein::net
    absl::btree absl::flat_hash_set absl::node_hash_map
  DEPS absl::hash absl::strings absl::time nlohmann_json::nlohmann_json)

# Its threads, sockets and clocks.
skein_library(shard UNIT core
  SOURCES
    node/acceptor.cc node/inbox.cc node/peer_links.cc node/shard.cc
    shard/memory_watch.cc
  COLD_SOURCES node/broker.cc
  PUBLIC_DEPS skein::net skein::shard_core absl::status absl::statusor)

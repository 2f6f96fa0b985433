skein_subdirectories(trace topology)
if(NOT SKEIN_PURE_TESTS)
  return()
endif()
skein_subdirectories(replication)

skein_library(shard_harness
  SOURCES client_sockets.cc harness.cc harness_nodes.cc journal_store.cc streamed_links.cc
  PUBLIC_DEPS skein::shard_core skein::storage_memory
  DEPS absl::str_format skein::cluster_link skein::cluster_proto skein::cluster_wire)
target_compile_options(skein_shard_harness PRIVATE ${SKEIN_HOT_FLAGS})

# The tests of the shard's subjects share the harness, so they are compiled as one program.
skein_test(shard_test
  SOURCES
    queue_scene.cc transcript.cc
    topology/partition_test.cc
    kernel/ack_wait_test.cc kernel/client_log_test.cc kernel/counts_test.cc kernel/journal_test.cc kernel/trace_test.cc
    kernel/end_cause_test.cc
    acks/once_test.cc
    retained/comparison_test.cc retained/deleted_tenant_test.cc retained/retained_expiry_test.cc retained/retained_order_test.cc
    retained/corrections_test.cc retained/failover_corrections_test.cc retained/moved_corrections_test.cc
    retained/link_corrections_test.cc retained/single_node_corrections_test.cc retained/unfinished_publishes_test.cc
    retained/recent_writes_test.cc retained/retained_pace_test.cc retained/retained_quorum_test.cc retained/retained_resume_test.cc
    receipts/receipts_test.cc
    schedule/schedule_test.cc
    queues/connector_holds_test.cc queues/queue_expiry_test.cc queues/stored_queue_test.cc
    groups/borrower_test.cc groups/deserted_group_test.cc groups/qos0_jobs_test.cc groups/share_picker_test.cc groups/shared_groups_test.cc
    route_sync/digest_test.cc route_sync/join_test.cc route_sync/route_order_test.cc route_sync/withdrawals_test.cc
    publish/broker_topics_test.cc publish/delivery_test.cc publish/fanout_test.cc publish/inherited_queues_test.cc
    publish/job_search_test.cc publish/large_payloads_test.cc publish/outbox_test.cc publish/own_messages_test.cc
    publish/packet_ids_test.cc
    publish/payload_hashing_test.cc publish/promises_test.cc publish/qos0_room_test.cc publish/refusal_order_test.cc
    publish/unacknowledged_test.cc publish/unrouted_test.cc publish/upgrade_qos0_test.cc
    publish/late_mail_test.cc publish/work_test.cc
    jobs/job_failures_test.cc jobs/job_puller_test.cc jobs/lanes_test.cc jobs/ordered_queue_test.cc jobs/queue_order_test.cc
    jobs/shared_backlog_test.cc
    jobs/job_isolation_test.cc jobs/ordered_arrival_test.cc jobs/queue_walker_test.cc jobs/work_queue_test.cc
    streams/eraser_test.cc streams/readers_test.cc streams/replays_test.cc streams/retention_test.cc streams/sources_test.cc
    clients/access_model_test.cc clients/access_test.cc clients/connection_life_test.cc clients/crossing_test.cc
    clients/declared_queues_test.cc clients/edge_permits_test.cc clients/edge_qos0_test.cc clients/edge_router_test.cc clients/edge_test.cc
    clients/last_input_test.cc clients/listeners_test.cc clients/memory_test.cc clients/persisted_wills_test.cc clients/presence_test.cc
    clients/rate_test.cc clients/recheck_test.cc clients/relay_test.cc clients/session_user_test.cc clients/takeover_test.cc
    clients/held_wills_test.cc clients/late_wills_test.cc clients/queue_rights_test.cc clients/will_logins_test.cc
    quotas/connector_quota_test.cc quotas/heavy_users_test.cc quotas/queue_quota_test.cc quotas/queue_refusal_test.cc
    quotas/full_dead_letters_test.cc quotas/more_room_test.cc quotas/default_refusal_test.cc
    quotas/shared_queue_test.cc
    partition/catch_up_test.cc partition/failover_test.cc partition/gentle_move_test.cc partition/move_test.cc
    partition/snapshot_sender_test.cc
    inspect/diagnosis_test.cc inspect/explain_test.cc inspect/operator_desk_test.cc inspect/route_scan_test.cc inspect/session_walk_test.cc
    node/cluster_test.cc node/inbox_test.cc node/invariants_test.cc node/peer_links_test.cc node/shards_and_restart_test.cc
    inspect/queue_forecast_test.cc node/own_mail_test.cc node/redefine_test.cc node/session_purge_test.cc
  DEPS skein_shard_harness skein_test_support skein::cluster_link skein::cluster_wire skein::shard skein::storage_memory)

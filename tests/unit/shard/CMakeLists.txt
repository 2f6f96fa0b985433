skein_library(shard_harness
  SOURCES client_sockets.cc harness.cc harness_nodes.cc journal_store.cc streamed_links.cc
  PUBLIC_DEPS skein::shard_core skein::storage_memory
  DEPS skein::cluster_link skein::cluster_proto skein::cluster_wire)

skein_test(shard_test
  SOURCES
    access_model_test.cc
    access_test.cc
    broker_topics_test.cc
    client_log_test.cc
    cluster_test.cc
    commit_delay_test.cc
    connection_life_test.cc
    counts_test.cc
    delivery_test.cc
    diagnosis_test.cc
    digest_test.cc
    edge_test.cc
    explain_test.cc
    failover_test.cc
    fanout_test.cc
    heavy_users_test.cc
    inbox_test.cc inherited_queues_test.cc
    insured_wills_test.cc
    large_payloads_test.cc
    listeners_test.cc
    memory_test.cc
    move_test.cc
    operator_desk_test.cc
    once_test.cc
    outbox_test.cc
    own_messages_test.cc
    partition_test.cc
    peer_links_test.cc
    presence_test.cc
    promises_test.cc
    qos0_room_test.cc
    queue_expiry_test.cc
    queue_quota_test.cc
    queue_refusal_test.cc
    queue_scene.cc
    rate_test.cc
    recheck_test.cc
    relay_test.cc
    retained_order_test.cc
    retained_pace_test.cc
    retained_resume_test.cc
    route_scan_test.cc
    session_user_test.cc
    session_walk_test.cc
    share_picker_test.cc
    shared_backlog_test.cc
    shared_groups_test.cc
    shards_and_restart_test.cc
    stored_queue_test.cc
    takeover_test.cc
    trace_test.cc
    transcript.cc
    unacknowledged_test.cc
    work_test.cc
    catch_up_test.cc
    unrouted_test.cc
  DEPS skein_shard_harness skein_test_support skein::cluster_link skein::cluster_wire skein::shard skein::storage_memory)

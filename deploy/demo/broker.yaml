# The configuration of each node of deploy/quickstart.sh --demo.
authentication: [{name: fleet, type: builtin}]
authorization.allow_without_rules: true  # for your own clients, which need no password
cluster.name: demo
log.level: error  # the faulty devices would fill the terminal with warnings

# Small bounds, so that the demo can run for any length of time.
limits:
  max_connector_queued_bytes: 16MiB
  max_total_queued_bytes: 64MiB
  when_node_full: drop
storage:
  write_buffer_bytes: 8MiB
  checkpoint_bytes: 8MiB

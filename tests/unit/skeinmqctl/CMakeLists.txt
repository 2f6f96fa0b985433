skein_test(skeinmqctl_test
  SOURCES
    backups_test.cc clients_test.cc cluster_test.cc connectors_test.cc definitions_test.cc fake_node.cc local_commands_test.cc
    messages_test.cc pending_test.cc scopes_test.cc settings_test.cc stored_test.cc streams_test.cc tenants_test.cc users_test.cc
  DEPS skein::skeinmqctl_run)

skein_test(skeinmqctl_test
  SOURCES
    fake_node.cc
    # clients
    clients_test.cc
    # cluster
    # messages
    # queues
    # settings
    # users
  DEPS skein::skeinmqctl_run)

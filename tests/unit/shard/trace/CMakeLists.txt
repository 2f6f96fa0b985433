skein_test(trace_test
  SOURCES book_test.cc message_feed_test.cc topic_watch_test.cc tracer_test.cc
  DEPS skein::shard_core skein::trace)

skein_link_tests_last()

# The judges that need no broker.
skein_library(sim_books COLD_SOURCES books.cc fault_log.cc will_judge.cc PUBLIC_DEPS skein::base)
target_compile_options(skein_sim_books PRIVATE ${SKEIN_HOT_FLAGS} $<$<CONFIG:Release>:-O1>)

skein_library(sim_world
  COLD_SOURCES backlog.cc client.cc machines.cc mutations.cc outage.cc presence_judge.cc requests.cc work_queue.cc world.cc
    commands.cc fault.cc machine_links.cc relay_races.cc tenancy.cc visitors.cc catalog_cluster.cc catalog_run.cc world_options.cc
    history.cc machine_log.cc picture_watch.cc power_cut.cc redefinitions.cc rule_run.cc schedule_run.cc statuses.cc
  PUBLIC_DEPS skein::cluster_coordinator skein::connectors_core skein_shard_harness skein_sim_books skein_test_support)
target_compile_options(skein_sim_world PRIVATE ${SKEIN_HOT_FLAGS} $<$<CONFIG:Release>:-O1>)

add_executable(skein_sim main.cc)
target_link_libraries(skein_sim PRIVATE skein_sim_world skein_test_flags)

skein_test(sim_books_test SOURCES books_test.cc fault_log_test.cc will_judge_test.cc DEPS skein_sim_books)

# Two programs, so that they run side by side.
skein_test(sim_test SOURCES mutation_test.cc sim_test.cc DEPS skein_sim_world)
skein_test(sim_scenes_test SOURCES bridge_test.cc catalog_test.cc outage_test.cc power_cut_test.cc will_scenes_test.cc
  DEPS skein_sim_world)
set_tests_properties(sim_test sim_scenes_test PROPERTIES COST 100) # ctest begins with those that take longest

skein_library(skeinmqctl_run
  COLD_SOURCES
    admin_command.cc archive.cc ask.cc aws.cc backup_command.cc cluster_command.cc completion.cc
    export_command.cc flags.cc import_command.cc inspect_command.cc json.cc message_command.cc
    node_commands.cc passwd_command.cc queues_command.cc settings_command.cc table.cc terminal_text.cc
    top_command.cc trace_command.cc usage.cc verify_command.cc waiting_messages.cc
    definitions_command.cc differences.cc lists.cc
    contexts.cc contexts_command.cc live_messages.cc publish_wait.cc roles_command.cc seconds.cc selected_tenant.cc subscribe_command.cc
    password_prompt.cc rule_trials.cc tenants_command.cc user_lists.cc users_bulk.cc users_command.cc users_rotation.cc
  PUBLIC_DEPS skein::admin skein::net_http
  DEPS
    CLI11::CLI11 nlohmann_json::nlohmann_json absl::status absl::statusor absl::str_format absl::strings skein::auth
    absl::time skein::cluster_coordinator skein::cluster_transition skein::commit skein::config skein::connectors skein::entries_proto
    skein::rights skein::routing skein::shard_core
    skein::mosquitto skein::session skein::storage_tools skein::user_import skein::user_json yaml-cpp OpenSSL::Crypto)

add_executable(skeinmqctl main.cc)
target_link_libraries(skeinmqctl PRIVATE skein_flags skein::skeinmqctl_run)
install(TARGETS skeinmqctl RUNTIME DESTINATION bin)

skein_library(skeinmqctl_run
  COLD_SOURCES
    archive.cc ask.cc aws.cc backup_command.cc clients_command.cc cluster_command.cc cluster_status.cc completion.cc connectors_command.cc
    contexts.cc contexts_command.cc definitions_command.cc differences.cc export_command.cc flags.cc import_command.cc inspect_command.cc
    erase_command.cc formats_command.cc lost_rights.cc
    json.cc lists.cc live_messages.cc message_lists.cc message_options.cc node_commands.cc passwd_command.cc password_prompt.cc
    pending_command.cc publish_command.cc publish_summary.cc publish_wait.cc question.cc request_command.cc
    queues_command.cc retained_command.cc roles_command.cc rule_trials.cc seconds.cc selected_tenant.cc
    settings_command.cc stored_commands.cc streams_command.cc subscribe_command.cc table.cc tenants_command.cc terminal_text.cc
    top_command.cc trace_command.cc upgrade_check_command.cc usage.cc user_lists.cc users_bulk.cc users_command.cc users_rotation.cc
    verify_command.cc
  PUBLIC_DEPS skein::admin skein::net_http
  DEPS
    CLI11::CLI11 nlohmann_json::nlohmann_json absl::status absl::statusor absl::str_format absl::strings skein::auth
    absl::time skein::cluster_coordinator skein::cluster_transition skein::commit skein::config skein::connectors skein::entries_proto
    skein::http_listener skein::json skein::rights skein::routing skein::rules skein::shard_core
    skein::mosquitto skein::session skein::storage_tools skein::user_import skein::user_json yaml-cpp OpenSSL::Crypto)

add_executable(skeinmqctl main.cc)
target_link_libraries(skeinmqctl PRIVATE skein_flags skein::skeinmqctl_run)
install(TARGETS skeinmqctl RUNTIME DESTINATION bin)

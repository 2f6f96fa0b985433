#include "cmd/skeinmqctl/waiting_messages.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <ostream>
#include <vector>

#include "cmd/skeinmqctl/admin_command.h"

namespace skein::ctl {
namespace {

std::string QueuePathOfSession(const std::string& client_id) {
  return "/api/v1/clients/" + EscapeSegment(client_id) + "/queue";
}

}  // namespace

void WaitingOptions::AddToList(CLI::App* command) {
  AddOption(command, "--limit", "N", &limit, "Show at most N rows (default: 20)")
      ->check(CLI::Range(1, 100));
  AddOption(command, "--after", "ID", &after, "Show the messages behind this one");
}

void WaitingOptions::AddToWithdrawal(CLI::App* command) {
  command->add_option("ID", message_id, "The message's id, as the queue lists it")->required();
  command->add_flag("--force", force, "Also if it was sent into a connection that has ended");
}

int ShowWaiting(AskedNode& node, const std::string& client_id, const WaitingOptions& options) {
  HttpRequest request{
      "GET", QueuePathOfSession(client_id), {{"limit", std::to_string(options.limit)}}};
  if (!options.after.empty()) request.query.emplace_back("after", options.after);
  return node.Show(request, [&](const nlohmann::json& queue) {
    if (!queue.contains("messages")) return false;
    const nlohmann::json& rows = queue["messages"];
    std::vector<JsonColumn> columns = {{"RECEIVED", "received_at"}, {"QOS", "qos"},
                                       {"PACKET", "packet_id"},     {"BYTES", "payload_bytes"},
                                       {"TOPIC", "topic"},          {"ID", "id"}};
    if (!rows.empty() && TextOf(rows.front(), "due_at") != "-")
      columns.insert(columns.begin() + 1, {"DUE", "due_at"});
    PrintTable(columns, node.tenant.Shown(rows), node.out);
    const std::string total = TextOf(queue, "total");
    node.out << total << (total == "1" ? " message\n" : " messages\n");
    return true;
  });
}

int WithdrawWaiting(AskedNode& node, const std::string& client_id, const WaitingOptions& options) {
  HttpRequest request{"DELETE", QueuePathOfSession(client_id), {{"id", options.message_id}}};
  if (options.force) request.query.emplace_back("force", "true");
  return Do(node, request, "withdrawn");
}

}  // namespace skein::ctl

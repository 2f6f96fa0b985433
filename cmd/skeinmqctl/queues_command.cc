// `skeinmqctl queues` and the commands below it; see admin_command.h.
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <string>
#include <vector>

#include "broker/access/auth/rule_text.h"
#include "broker/shard/kernel/group_names.h"
#include "cmd/skeinmqctl/admin_command.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;

struct QueueLine {
  HttpRequest Request(const char* method, const char* rest) const {
    return {method, "/api/v1/queues/" + EscapeSegment(name) + rest, list.query};
  }

  std::string name;
  ListOptions list;
};

int ListDeclaredQueues(AskedNode& node) {
  ListOptions list;
  list.all = true;
  list.query.emplace_back("prefix", "$queue/");
  list.keep = [&node](const Json& row) {
    return node.tenant.HasQueue(RawTextOf(row, "worker_filter"));
  };
  return ShowList(node, "/api/v1/clients", "clients", list,
                  {{"QUEUE", "client_id"},
                   {"OWNER", "owner"},
                   {"JOBS", "queued_messages"},
                   {"BYTES", "queued_bytes"},
                   {"DROPPED", "dropped_messages"},
                   {"OLDEST", "queued_since"},
                   {"SUBSCRIBE-TO", "worker_filter"},
                   {"IN-TENANT", "tenant_worker_filter"}});
}

int ListWorkQueues(AskedNode& node) {
  const auto keep = [&node](const Json& row) {
    return node.tenant.HasQueue(RawTextOf(row, "worker_filter"));
  };
  return ShowRows(node, "/api/v1/queues", "queues", keep,
                  {{"QUEUE", "name"},
                   {"OWNER", "owner"},
                   {"WORKERS", "workers"},
                   {"WAITING", "waiting"},
                   {"ASSIGNED", "assigned"},
                   {"RUNNING", "running"},
                   {"DEAD", "dead_letters"},
                   {"DONE", "done_total"},
                   {"OLDEST", "waiting_since"},
                   {"PAUSED", "paused"}});
}

int ShowWorkQueue(AskedNode& node, const QueueLine& line) {
  return node.Show(line.Request("GET", ""), [&](const Json& queue) {
    if (!queue.contains("settings") || !queue.contains("worker_list")) return false;
    const Json shown = node.tenant.Shown(queue);
    PrintFields(shown, node.out);
    node.out << "\n";
    if (shown["settings"].is_object()) {
      PrintFields(shown["settings"], node.out);
    } else {
      node.out << "The queue is no longer declared.\n";
    }
    if (!queue["worker_list"].empty()) {
      node.out << "\n";
      PrintTable({{"WORKER", "client_id"},
                  {"NODE", "node"},
                  {"CONNECTED", "connected"},
                  {"RUNNING", "running"},
                  {"ASSIGNED", "assigned"},
                  {"USER", "username"},
                  {"ADDRESS", "address"}},
                 shown["worker_list"], node.out);
    }
    if (!queue.value("hold_ups", Json::array()).empty()) {
      node.out << "\n";
      PrintTable({{"HELD-UP-BY", "cause"},
                  {"WORKER", "worker"},
                  {"SINCE", "since"},
                  {"LANES", "lanes"},
                  {"DELIVERY", "delivery"},
                  {"TOPIC", "topic"}},
                 shown["hold_ups"], node.out);
    }
    TellSilent(queue, node.err);
    return true;
  });
}

std::string CountedAs(const Json& answer, const char* field, const char* noun) {
  const std::string count = TextOf(answer, field);
  return count + " " + noun + (count == "1" ? "" : "s");
}

int ShowJobs(AskedNode& node, const HttpRequest& request, const char* noun,
             const std::vector<JsonColumn>& columns) {
  return node.Show(request, [&](const Json& jobs) {
    if (!jobs.contains("messages")) return false;
    PrintTable(columns, node.tenant.Shown(jobs["messages"]), node.out);
    node.out << CountedAs(jobs, "total", noun) << "\n";
    TellSilent(jobs, node.err);
    return true;
  });
}

int ShowWaitingJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs(node, line.Request("GET", "/waiting"), "job",
                  {{"RECEIVED", "received_at"},
                   {"DELIVERY", "delivery"},
                   {"BYTES", "payload_bytes"},
                   {"TOPIC", "topic"},
                   {"WORKER", "worker"},
                   {"ID", "id"}});
}

int ShowRunningJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs(node, line.Request("GET", "/running"), "job",
                  {{"RECEIVED", "received_at"},
                   {"DELIVERY", "delivery"},
                   {"BYTES", "payload_bytes"},
                   {"TOPIC", "topic"},
                   {"WORKER", "worker"}});
}

int ShowDeadJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs(node, line.Request("GET", "/dead"), "dead letter",
                  {{"FAILED", "received_at"},
                   {"DELIVERY", "delivery"},
                   {"BYTES", "payload_bytes"},
                   {"TOPIC", "topic"},
                   {"ID", "id"},
                   {"REASON", "reason"}});
}

int PurgeWorkQueue(AskedNode& node, const QueueLine& line) {
  return node.Show(line.Request("DELETE", "/waiting"), [&](const Json& answer) {
    node.out << "purged " << CountedAs(answer, "purged", "job") << "\n";
    TellSilent(answer, node.err);
    return true;
  });
}

int OrderDeadJobs(AskedNode& node, const HttpRequest& request, const char* verb) {
  return node.Show(request, [&](const Json& answer) {
    node.out << verb << " " << CountedAs(answer, "dead_letters", "dead letter") << "\n";
    return true;
  });
}

int ReplayDeadJobs(AskedNode& node, const QueueLine& line) {
  return OrderDeadJobs(node, line.Request("POST", "/dead/replay"), "replaying");
}

int DropDeadJobs(AskedNode& node, const QueueLine& line) {
  return OrderDeadJobs(node, line.Request("DELETE", "/dead"), "dropped");
}

}  // namespace

std::optional<std::string> FindQueue(AskedNode& node, const std::string& name) {
  if (!node.tenant) return name;
  const std::string whole = std::string(tenants::kGroupPrefix).append(tenants::OwnGroupName(name));
  const auto queue = node.AskJson({"GET", "/api/v1/queues/" + EscapeSegment(whole)});
  if (!queue) return std::nullopt;
  if (node.tenant.HasQueue(RawTextOf(*queue, "worker_filter"))) return whole;
  node.Fail("the tenant " + auth::Quoted(*node.tenant.name) + " has no queue " + auth::Quoted(name),
            kExitRefused);
  return std::nullopt;
}

void AddQueueCommands(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<QueueLine>();
  CLI::App* const queues = commands->Add(
      app, "queues", "Declared work queues; without a command, show what workers subscribe to",
      &ListDeclaredQueues);
  commands->SetScope(queues, Scope::kTenant)->require_subcommand(0, 1);
  commands->Add(queues, "list", "Show all queues with their workers, jobs and dead letters",
                &ListWorkQueues);
  const auto add = [&](const char* name, const char* help,
                       int (*run)(AskedNode&, const QueueLine&)) {
    CLI::App* const command = commands->Add(queues, name, help, [line, run](AskedNode& node) {
      const std::optional<std::string> whole = FindQueue(node, line->name);
      return whole ? run(node, {*whole, line->list}) : node.code;
    });
    command->add_option("NAME", line->name, "The queue's name")->required();
    return command;
  };
  add("show", "Show one queue, its settings and its workers", &ShowWorkQueue);
  for (CLI::App* const list :
       {add("waiting", "Show the oldest waiting jobs; `withdraw '$queue/NAME' ID` removes one",
            &ShowWaitingJobs),
        add("running", "Show the oldest jobs that workers have not acknowledged", &ShowRunningJobs),
        add("dead", "Show the oldest dead letters; `withdraw '$queue/NAME/dead' ID` removes one",
            &ShowDeadJobs)}) {
    line->list.AddQuery(list, "--limit", "limit", "N", "Show at most N rows (default: 20)")
        ->check(CLI::Range(1, 100));
  }
  add("purge", "Delete the jobs that no worker runs", &PurgeWorkQueue);
  CLI::App* const replay =
      add("replay", "Move the dead letters to the end of the queue", &ReplayDeadJobs);
  line->list.AddQuery(replay, "--limit", "limit", "N", "Only the oldest N (default: all)")
      ->check(CLI::Range(1, 1'000'000'000));
  add("drop", "Delete the dead letters", &DropDeadJobs);
  AddDefinitionVerbs(queues, commands, "queues", {"pause", "resume", "delete"}, FindQueue);
}

}  // namespace skein::ctl

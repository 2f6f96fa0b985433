// `skeinmqctl queues` and the commands below it; see node_commands.h.
#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "broker/access/auth/rule_text.h"
#include "broker/session/queue_ids.h"
#include "broker/shard/kernel/group_names.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/stored_commands.h"

namespace skein::ctl {
namespace {

struct QueueLine {
  std::string name;
  MessageListOptions list;
  ops::LetterChoice letter;
  std::optional<uint32_t> most_replayed;
};

using QueueVerb = int (*)(AskedNode& node, const QueueLine& line);

// Returns the whole name of a declared queue. Nothing: it is not the selected tenant's, and the
// node's `code` is set.
std::optional<std::string> FindWorkQueue(AskedNode& node, const std::string& name) {
  if (!node.tenant) return name;
  const std::string whole = std::string(tenants::kGroupPrefix).append(tenants::OwnGroupName(name));
  const auto queue = node.Ask<ops::GetQueue>({{whole}});
  if (!queue) return std::nullopt;
  if (node.tenant.HasQueue(queue->worker_filter.value_or(""))) return whole;
  node.Fail("the tenant " + auth::Quoted(*node.tenant.name) + " has no queue " + auth::Quoted(name),
            kExitRefused);
  return std::nullopt;
}

int ListDeclaredQueues(AskedNode& node) {
  using Row = ops::Client;
  ops::ListClients::Parameters query;
  query.prefix = session::kQueueIdPrefix;
  const auto queues = AskPages<ops::ListClients>(
      node, query, &ops::Clients::clients, {.all = true},
      [&node](const Row& row) { return node.tenant.HasQueue(row.worker_filter.value_or("")); });
  if (!queues) return node.code;
  return PrintList(node, *queues, &ops::Clients::clients,
                   {{"QUEUE", &Row::client_id},
                    {"OWNER", &Row::owner},
                    {"JOBS", &Row::queued_messages},
                    {"BYTES", &Row::queued_bytes},
                    {"DROPPED", &Row::dropped_messages},
                    {"OLDEST", &Row::queued_since},
                    {"SUBSCRIBE-TO", &Row::worker_filter},
                    {"IN-TENANT", &Row::tenant_worker_filter}});
}

int ListWorkQueues(AskedNode& node) {
  using Row = ops::WorkQueue;
  auto all = node.Ask<ops::ListQueues>();
  if (!all) return node.code;
  std::erase_if(all->queues, [&node](const Row& row) {
    return !node.tenant.HasQueue(row.worker_filter.value_or(""));
  });
  PrintList<ops::WorkQueues>(node, *all, &ops::WorkQueues::queues,
                             {{"QUEUE", &Row::name},
                              {"OWNER", &Row::owner},
                              {"WORKERS", &Row::workers},
                              {"WAITING", &Row::waiting},
                              {"ASSIGNED", &Row::assigned},
                              {"RUNNING", &Row::running},
                              {"DEAD", &Row::dead_letters},
                              {"DONE", &Row::done_total},
                              {"OLDEST", &Row::waiting_since},
                              {"PAUSED", &Row::paused}});
  TellUndeclared(node, "queues");
  if (!node.json) node.TellSilent(all->silent_nodes);
  return kExitOk;
}

void PrintWorkersOfQueue(const ops::WorkQueue& queue, std::ostream& out) {
  using Worker = ops::QueueWorker;
  if (queue.worker_list && !queue.worker_list->empty()) {
    out << "\n";
    PrintTable(*queue.worker_list,
               {{"WORKER", &Worker::client_id},
                {"NODE", &Worker::node},
                {"CONNECTED", &Worker::connected},
                {"RUNNING", &Worker::running},
                {"ASSIGNED", &Worker::assigned},
                {"USER", &Worker::username},
                {"ADDRESS", &Worker::address}},
               out);
  }
  if (queue.hold_ups && !queue.hold_ups->empty()) {
    out << "\n";
    PrintTable(*queue.hold_ups,
               {{"HELD-UP-BY", &ops::HoldUp::cause},
                {"WORKER", &ops::HoldUp::worker},
                {"SINCE", &ops::HoldUp::since},
                {"LANES", &ops::HoldUp::lanes},
                {"DELIVERY", &ops::HoldUp::delivery},
                {"TOPIC", &ops::HoldUp::topic}},
               out);
  }
}

int ShowWorkQueue(AskedNode& node, const QueueLine& line) {
  return node.Show<ops::GetQueue>({{line.name}}, [&](const ops::WorkQueue& whole) {
    const ops::WorkQueue queue = node.tenant.InOwnNames(whole);
    PrintFieldsOf(queue, node.out);
    node.out << "\n";
    if (queue.settings) {
      PrintFieldsOf(*queue.settings, node.out);
    } else {
      node.out << "The queue is no longer declared.\n";
    }
    PrintWorkersOfQueue(queue, node.out);
    node.TellSilent(queue.silent_nodes.value_or(ops::Texts()));
  });
}

// more: the columns behind those that all lists of jobs have.
template <class Op>
int ShowJobs(AskedNode& node, const QueueLine& line, const Columns<ops::Job>& more) {
  constexpr bool kDead = std::is_same_v<Op, ops::ListDeadJobs>;
  Columns<ops::Job> columns = {{kDead ? "FAILED" : "RECEIVED", &ops::Job::received_at},
                               {"DELIVERY", &ops::Job::delivery},
                               {"BYTES", &ops::Job::payload_bytes},
                               {"TOPIC", &ops::Job::topic}};
  columns.insert(columns.end(), more.begin(), more.end());
  const auto print = [&](const ops::Jobs& jobs) {
    PrintTable(jobs.messages, columns, node.out);
    node.out << CountedAs(jobs.total, kDead ? "dead letter" : "job") << "\n";
  };
  return ShowMessages<Op>(node, {{line.name}, line.list.QueryIn(node.tenant)}, line.list,
                          ops::kMostQueuedRows, print);
}

int ShowWaitingJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs<ops::ListWaitingJobs>(node, line,
                                        {{"WORKER", &ops::Job::worker}, {"ID", &ops::Job::id}});
}

int ShowRunningJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs<ops::ListRunningJobs>(node, line, {{"WORKER", &ops::Job::worker}});
}

int ShowDeadJobs(AskedNode& node, const QueueLine& line) {
  return ShowJobs<ops::ListDeadJobs>(node, line,
                                     {{"ID", &ops::Job::id}, {"REASON", &ops::Job::reason}});
}

int PurgeWorkQueue(AskedNode& node, const QueueLine& line) {
  return node.Show<ops::PurgeQueue>({{line.name}}, [&](const ops::PurgedJobs& answer) {
    node.out << "purged " << CountedAs(answer.purged, "job") << "\n";
    node.TellSilent(answer.silent_nodes);
  });
}

template <class Op>
int OrderDeadJobs(AskedNode& node, const typename Op::Parameters& letters, const char* verb) {
  const auto done = node.Ask<Op>({letters});
  return done ? node.Print(done->http.body, verb + CountedAs(done->dead_letters, "dead letter"))
              : node.code;
}

int ReplayDeadJobs(AskedNode& node, const QueueLine& line) {
  return OrderDeadJobs<ops::ReplayDeadJobs>(node, {{line.name}, line.letter, line.most_replayed},
                                            "replaying ");
}

int DropDeadJobs(AskedNode& node, const QueueLine& line) {
  return OrderDeadJobs<ops::DeleteDeadJobs>(node, {{line.name}, line.letter}, "dropped ");
}

void AddWorkQueueVerbs(CLI::App* queues, NodeCommands* commands) {
  const auto line = std::make_shared<QueueLine>();
  const auto add = [&](const char* name, const char* help, QueueVerb run) {
    CLI::App* const command = commands->Add(queues, name, help, [line, run](AskedNode& node) {
      const std::optional<std::string> whole = FindWorkQueue(node, line->name);
      if (whole) line->name = *whole;
      return whole ? run(node, *line) : node.code;
    });
    command->add_option("NAME", line->name, "The queue's name")->required();
    return commands->SetScope(command, Scope::kTenant);
  };
  add("show", "Show one queue, its settings and its workers", ShowWorkQueue);
  line->list.AddTo(add("waiting",
                       "Show the oldest waiting jobs; `withdraw '$queue/NAME' ID` removes one",
                       ShowWaitingJobs));
  line->list.AddTo(
      add("running", "Show the oldest jobs that workers have not acknowledged", ShowRunningJobs));
  line->list.AddTo(add("dead", "Show the oldest dead letters", ShowDeadJobs));
  add("purge", "Delete the jobs that no worker runs", PurgeWorkQueue);
  CLI::App* const replay =
      add("replay", "Move the dead letters, or one, to the end of the queue", ReplayDeadJobs);
  CLI::Option* const id = AddLetterId(replay, &line->letter.id);
  AddOption(replay, "--limit", "N", &line->most_replayed, "Only the oldest N (default: all)")
      ->check(CLI::Range(1, 1'000'000'000))
      ->excludes(id);
  AddLetterId(add("drop", "Delete the dead letters, or one", DropDeadJobs), &line->letter.id);
}

}  // namespace

void AddQueueCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const queues = commands->Add(
      app, "queues", "Declared work queues; without a command, show what workers subscribe to",
      &ListDeclaredQueues);
  commands->SetScope(queues, Scope::kTenant)->require_subcommand(0, 1);
  commands->SetScope(
      commands->Add(queues, "list", "Show all queues with their workers, jobs and dead letters",
                    &ListWorkQueues),
      Scope::kTenant);
  AddWorkQueueVerbs(queues, commands);
  AddDefinitionVerbs(queues, commands, "queues", {"pause", "resume", "delete"}, FindWorkQueue,
                     Scope::kTenant);
  AddSessionQueueCommands(app, commands, FindWorkQueue);
  AddRetainedCommands(app, commands);
}

}  // namespace skein::ctl

// `skeinmqctl streams erase` and `skeinmqctl decommission` (docs/erasing-data.md).
//
// Purpose: both first count what would go, and then ask. Each step can be repeated, so the remedy
// for any failure is to run the command again.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/admin/operations/stored.h"
#include "broker/admin/operations/streams.h"
#include "broker/admin/operations/users.h"
#include "broker/session/connector_ids.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/message_lists.h"
#include "cmd/skeinmqctl/publish_wait.h"
#include "cmd/skeinmqctl/question.h"
#include "cmd/skeinmqctl/stored_commands.h"

namespace skein::ctl {
namespace {

struct EraseLine {
  std::string stream;
  std::string user;
  std::vector<std::string> clients;
  std::string filter;
  bool yes = false;
  bool dry_run = false;
};

// What `decommission` prints with --json.
struct DeviceData {
  SKEIN_LOCAL_STRUCT(DeviceData, kAnswer);
  SKEIN_FIELD(bool, erased);
  SKEIN_FIELD(ops::Nullable<std::string>, user);
  SKEIN_FIELD(ops::Map<uint64_t>, sessions);  // their queued messages, by client id
  SKEIN_FIELD(ops::Pending, pending);
  SKEIN_FIELD(uint64_t, retained);
  SKEIN_FIELD(ops::Map<uint64_t>, history);  // messages, by stream
};

// Nothing restores erased data, so a script must say --yes, too.
bool ConfirmErasure(AskedNode& node, const EraseLine& line) {
  if (line.yes) return true;
  if (IsInteractive()) return Confirm(node, "Erase this on " + node.server.url + "?");
  node.Fail("nothing was erased; add --yes", kExitUsage);
  return false;
}

// The functions below return nothing, or false, if the node's `code` is set.

std::optional<ops::ErasedMessages> EraseAllPages(AskedNode& node, const std::string& stream,
                                                 const std::string& filter, bool dry_run) {
  ops::ErasedMessages all;
  do {
    const auto page =
        node.Ask<ops::EraseStreamMessages>({{{stream}, filter, dry_run, all.next.value_or("")}});
    if (!page) return std::nullopt;
    all = {all.messages + page->messages, all.bytes + page->bytes, page->next};
  } while (all.next);
  return all;
}

int EraseFromStream(AskedNode& node, const EraseLine& line) {
  if (!node.CheckTopic(line.filter)) return node.code;
  const std::string filter = node.tenant.Filter(line.filter);
  if (line.dry_run || !line.yes) {
    const auto found = EraseAllPages(node, line.stream, filter, /*dry_run=*/true);
    if (!found) return node.code;
    const std::string text = CountedAs(found->messages, "message") + " would be erased";
    if (line.dry_run) return node.Print(ops::Encode(*found), text);
    node.err << text << '\n';
    if (!ConfirmErasure(node, line)) return node.code;
  }
  const auto erased = EraseAllPages(node, line.stream, filter, /*dry_run=*/false);
  return erased
             ? node.Print(ops::Encode(*erased), CountedAs(erased->messages, "message") + " erased")
             : node.code;
}

// One device's data, step by step.
class Decommissioning {
 public:
  Decommissioning(AskedNode* node, const EraseLine& line)
      : node_(*node),
        line_(line),
        user_(node->tenant.UserName(line.user)),
        filter_(node->tenant.Filter(line.filter)) {}

  std::optional<DeviceData> Survey() {
    DeviceData data;
    if (!user_.empty()) {
      const std::optional<bool> exists = Exists<ops::GetUser>({user_});
      if (!exists) return std::nullopt;
      if (*exists) data.user = user_;
    }
    if (!FindSessions(&data) ||
        !TakePending(CountPending(node_, query(), [] { return true; }), &data) ||
        !CountRetained(&data) || !EraseHistory(/*dry_run=*/true, &data))
      return std::nullopt;
    return data;
  }

  // The user goes first, so that the device cannot return. The history goes last, because a will
  // and the removal of a retained message add to it.
  std::optional<DeviceData> Erase(const DeviceData& found) {
    DeviceData data{.erased = true, .user = found.user, .sessions = found.sessions};
    if ((data.user && !Exists<ops::DeleteUser>({user_}).has_value()) || !FindSessions(&data))
      return std::nullopt;
    for (const auto& [client_id, messages] : data.sessions) {
      if (!Exists<ops::DeleteSession>({client_id}).has_value()) return std::nullopt;
    }
    if (!TakePending(WithdrawAllPending(node_, query(), /*force=*/true), &data) ||
        !DropHeldLetters(&data.pending))
      return std::nullopt;
    const std::optional<uint64_t> retained = DeleteAllRetained(node_, filter_);
    if (!retained || !EraseHistory(/*dry_run=*/false, &data) || !node_.Ask<ops::ScrubDisks>())
      return std::nullopt;
    data.retained = *retained;
    return data;
  }

  std::string Describe(const DeviceData& data) const {
    std::string text;
    if (!user_.empty())
      text = absl::StrCat("user ", CellOf(line_.user), data.user ? "\n" : ": there is none\n");
    for (const auto& [client_id, messages] : data.sessions) {
      absl::StrAppend(&text, "session ",
                      CellOf(node_.tenant.OwnName(ops::Holds::kClientId, client_id)), ": ",
                      CountedAs(messages, "queued message"), "\n");
    }
    absl::StrAppend(
        &text, "pending: ",
        data.erased ? CountedAs(data.pending.withdrawn, "message") : DescribePending(data.pending),
        "\nretained: ", CountedAs(data.retained, "message"));
    for (const auto& [stream, messages] : data.history)
      absl::StrAppend(&text, "\nstream ", CellOf(stream), ": ", CountedAs(messages, "message"));
    return text;
  }

 private:
  ops::PendingQuery query() const {
    ops::PendingQuery query{.filter = filter_, .all_queues = true, .scheduled_by_user = user_};
    for (const std::string& id : line_.clients)
      query.scheduled_by.push_back(node_.tenant.ClientId(id));
    return query;
  }

  // A running connector has been sent its oldest dead letters, so only it can remove those.
  bool DropHeldLetters(ops::Pending* pending) {
    for (const auto& [queue, messages] : pending->held.value_or(ops::Map<uint64_t>())) {
      if (!session::IsConnectorId(queue) || !session::KeepsDeadLetters(queue)) continue;
      ops::ListDeadLetters::Parameters asked;
      asked.name = session::PartitionKey(queue).substr(session::kConnectorIdPrefix.size());
      asked.filter = filter_;
      const auto letters =
          AskPages<ops::ListDeadLetters>(node_, asked, &ops::DeadLetters::messages, {.all = true});
      if (!letters) return false;
      for (const ops::DeadLetter& letter : letters->messages) {
        if (!node_.Ask<ops::DeleteDeadLetters>(
                {{{asked.name}, {letter.letter_id.value_or(letter.id)}}}))
          return false;
        ++pending->withdrawn;
      }
      pending->held->erase(queue);
    }
    if (pending->held && pending->held->empty()) pending->held.reset();
    return true;
  }

  // Makes the request, and returns false for status 404.
  template <class Op>
  std::optional<bool> Exists(const typename Op::Parameters& parameters) {
    const absl::StatusOr<HttpAnswer> answer = node_.Try<Op>({parameters});
    if (answer.ok() && (answer->status < 300 || answer->status == 404)) return answer->status < 300;
    answer.ok() ? node_.Refuse(*answer) : node_.Fail(answer.status());
    return std::nullopt;
  }

  bool AllHaveAnswered(const ops::Texts& silent) {
    if (!silent.empty())
      node_.Fail("these nodes do not answer; repeat the command: " + CellOf(silent));
    return silent.empty();
  }

  bool FindSessions(DeviceData* data) {
    const auto add = [&](ops::ListClients::Parameters asked) {
      do {
        const auto page = node_.Ask<ops::ListClients>({asked});
        if (!page || !AllHaveAnswered(page->silent_nodes)) return false;
        for (const ops::Client& client : page->clients) {
          if (asked.username || client.client_id == asked.prefix)
            data->sessions[client.client_id] = client.queued_messages + client.inflight;
        }
        // A client id comes before the longer ones that begin with it.
        asked.cursor = asked.username ? page->next.value_or("") : "";
      } while (!asked.cursor.empty());
      return true;
    };
    return (user_.empty() || add({.prefix = node_.tenant.IdPrefix(), .username = user_})) &&
           std::ranges::all_of(line_.clients, [&](const std::string& id) {
             return add({.prefix = node_.tenant.ClientId(id)});
           });
  }

  bool TakePending(const std::optional<ops::Pending>& pending, DeviceData* data) {
    if (!pending || !AllHaveAnswered(pending->silent_nodes)) return false;
    data->pending = *pending;
    if (pending->unread > 0) node_.Fail("queues are moving to another node; repeat the command");
    return pending->unread == 0;
  }

  bool CountRetained(DeviceData* data) {
    ops::ListRetained::Parameters asked{{filter_}};
    asked.limit = ops::kMostRows;
    do {
      const auto page = node_.Ask<ops::ListRetained>({asked});
      if (!page) return false;
      data->retained += page->messages.size();
      asked.cursor = page->next.value_or("");
    } while (!asked.cursor.empty());
    return true;
  }

  // A stream may have had the topics under an earlier `from`, so all are searched.
  bool EraseHistory(bool dry_run, DeviceData* data) {
    const auto all = node_.Ask<ops::ListStreams>();
    if (!all || !AllHaveAnswered(all->silent_nodes)) return false;
    for (const ops::Stream& stream : all->streams) {
      const auto erased = EraseAllPages(node_, stream.name, filter_, dry_run);
      if (!erased) return false;
      if (erased->messages > 0) data->history[stream.name] = erased->messages;
    }
    return true;
  }

  AskedNode& node_;
  const EraseLine& line_;
  const std::string user_;  // these two as the admin API has them
  const std::string filter_;
};

int DecommissionDevice(AskedNode& node, const EraseLine& line) {
  if (line.user.empty() && line.clients.empty())
    return node.Fail("name the device with --user or --client", kExitUsage);
  if (!node.CheckTopic(line.filter)) return node.code;
  Decommissioning device(&node, line);
  const std::optional<DeviceData> found = device.Survey();
  if (!found) return node.code;
  if (line.dry_run)
    return node.Print(EscapeControlsInJson(ops::Encode(*found)), device.Describe(*found));
  if (!line.yes) node.err << device.Describe(*found) << '\n';
  if (!ConfirmErasure(node, line)) return node.code;
  const std::optional<DeviceData> erased = device.Erase(*found);
  if (!erased)
    return node.Fail("the erasure is not complete; repeat the command",
                     static_cast<ExitCode>(node.code));
  const ops::Pending& left = erased->pending;
  const bool whole = left.waiting == 0 && !left.delayed && !left.scheduled && !left.held;
  node.Print(EscapeControlsInJson(ops::Encode(*erased)),
             device.Describe(*erased) + (whole ? "\nerased" : ""));
  if (whole) return kExitOk;
  return node.Fail("some messages were already on their way (" + DescribePending(left) +
                   "); repeat the command when they have arrived");
}

CLI::App* AddErasingCommand(CLI::App* to, NodeCommands* commands,
                            const std::shared_ptr<EraseLine>& line, const char* name,
                            const char* help, int (*run)(AskedNode&, const EraseLine&)) {
  CLI::App* const command =
      commands->Add(to, name, help, [line, run](AskedNode& node) { return run(node, *line); });
  AddOption(command, "--filter", "FILTER", &line->filter, "The topics whose messages go")
      ->required();
  command->add_flag("--dry-run", line->dry_run, "Only show what would go");
  command->add_flag("-y,--yes", line->yes, "Do not ask; a script needs this")
      ->excludes("--dry-run");
  return commands->SetScope(command, Scope::kTenant);
}

}  // namespace

void AddStreamEraseCommand(CLI::App* streams, NodeCommands* commands) {
  const auto line = std::make_shared<EraseLine>();
  AddErasingCommand(streams, commands, line, "erase",
                    "Erase the messages of a filter from a stream, and from the disks",
                    EraseFromStream)
      ->add_option("NAME", line->stream, "The stream's name")
      ->required();
}

void AddDecommissionCommand(CLI::App* app, NodeCommands* commands) {
  const auto line = std::make_shared<EraseLine>();
  CLI::App* const command = AddErasingCommand(
      app, commands, line, "decommission", "Erase a device's user, sessions, messages and history",
      DecommissionDevice);
  AddOption(command, kUserFlag, "NAME", &line->user, "This user, and all its sessions");
  AddOption(command, kClientFlag, "ID", &line->clients, "This session; may be repeated");
}

}  // namespace skein::ctl

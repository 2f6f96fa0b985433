// Every command either refuses --tenant or stays inside the tenant. The commands and their command
// lines come from --help, so a new command is held to that as well.
#include <fstream>
#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/admin/operations/queues.h"
#include "broker/admin/operations/roles.h"
#include "broker/admin/operations/settings.h"
#include "broker/admin/operations/streams.h"
#include "broker/admin/operations/tenants.h"
#include "broker/admin/operations/users_bulk.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using Words = std::vector<std::string>;

// Returns the examples in the help of that command, without the program's name and --tenant.
std::vector<Words> ExamplesInHelp(Words command) {
  command.emplace_back("--help");
  std::vector<Words> examples;
  for (const absl::string_view line : absl::StrSplit(FakeNode().Run(command).out, '\n')) {
    if (!absl::StartsWith(line, "  skeinmqctl ") || absl::StrContains(line, "--tenant")) continue;
    const Words words = absl::StrSplit(line, absl::ByAnyChar(" '"), absl::SkipEmpty());
    examples.emplace_back(words.begin() + 1, words.end());
  }
  return examples;
}

// The help of a group has one example of each of its commands.
std::vector<Words> ExamplesOfAllCommands() {
  std::vector<Words> all = {{"queues"}};
  bool lists_commands = false;
  for (const absl::string_view line : absl::StrSplit(FakeNode().Run({"--help"}).out, '\n')) {
    if (!absl::StartsWith(line, " "))
      lists_commands = absl::StartsWith(line, "Commands") || line == "Subcommands:";
    if (!lists_commands || line.size() < 3 || line[1] != ' ' || line[2] == ' ') continue;
    const Words words = absl::StrSplit(line, absl::ByAnyChar(" ,"), absl::SkipEmpty());
    const std::vector<Words> examples = ExamplesInHelp({words[0]});
    EXPECT_FALSE(examples.empty()) << words[0];
    all.insert(all.end(), examples.begin(), examples.end());
  }
  return all;
}

// Replaces what would end a command before its first request, and has it print instead of write.
Words Runnable(Words words) {
  const std::string file = testing::TempDir() + "scopes_test_users.csv";
  std::ofstream(file) << "name,password\nann,a-password-of-some-length\n";
  const std::map<std::string, std::string> instead = {
      {"image.bin", file},      {"config.json", file}, {"dynamic-security.json", file},
      {"--dry-run", "--merge"}, {"1000", "2"},         {"--address", "--client"}};
  for (std::string& word : words) {
    if (instead.contains(word)) word = instead.at(word);
  }
  if (const auto output = std::ranges::find(words, "--output"); output != words.end())
    words.erase(output, output + 2);
  return words;
}

// Whatever the examples name belongs to the tenant globex. Other requests get 404.
void PlayTwoTenants(FakeNode* node) {
  ops::ShownTenant acme;
  acme.topic_prefix = "tenants/acme/";
  acme.name = "acme";
  node->Answer<ops::GetTenant>({acme});
  ops::Tenants tenants;
  tenants.tenants = {static_cast<const ops::Tenant&>(acme)};
  node->Answer<ops::ListTenants>({tenants});
  node->Answer<ops::ChangeUsers>({ops::ChangeUsers::Answer()});
  ops::Streams streams;
  streams.streams = {{.name = "readings", .from = {"tenants/globex/#"}, .tenant = "globex"}};
  node->Answer<ops::ListStreams>({streams});
  ops::WorkQueue queue{.name = "tenant.jobs"};
  queue.worker_filter = "$share/tenant.jobs/tenants/globex/job";
  node->Answer<ops::GetQueue>({queue});
  ops::WorkQueues queues;
  queues.queues = {queue};
  queues.queues[0].name = "tenant.globex";
  node->Answer<ops::ListQueues>({queues});
  ops::Bans bans;
  bans.bans.emplace_back().user_name = "globex:ann";
  node->Answer<ops::ListBans>({bans});
  ops::ExportUsers::Answer exported;
  exported.users.emplace_back().tenant = "globex";
  node->Answer<ops::ExportUsers>({exported});
  node->Answer<ops::ListUsers>({ops::Users()});
  ops::ListRoles::Answer roles;
  roles.roles.emplace_back().name = "sensor";
  node->Answer<ops::ListRoles>({roles});
}

// These change nothing. Of their answers, the commands use only what concerns the tenant.
bool IsSiftedByTheCommand(const std::string& request) {
  static const std::set<std::string> kReads = {"GET /api/v1/bans",
                                               "GET /api/v1/clients?limit=1000&prefix=%24queue%2F",
                                               "GET /api/v1/queues",
                                               "GET /api/v1/queues/tenant%2Ejobs",
                                               "GET /api/v1/streams",
                                               "GET /api/v1/user-export",
                                               "GET /api/v1/users?limit=1",
                                               "GET /api/v1/roles",
                                               "GET /api/v1/tenants?limit=1",
                                               "GET /api/v1/tenants?limit=1000",
                                               "POST /api/v1/user-changes{}\n"};
  return kReads.contains(request);
}

TEST(ScopesTest, EveryCommandRefusesATenantOrAppliesIt) {
  const std::set<std::string> ask_no_node = {"contexts", "completion", "sleep"};
  size_t applied = 0;
  for (Words words : ExamplesOfAllCommands()) {
    if (ask_no_node.contains(words[0])) continue;
    SCOPED_TRACE(absl::StrJoin(words, " "));
    words.insert(words.begin(), {"--tenant", "acme"});
    FakeNode node;
    PlayTwoTenants(&node);
    const CommandResult result = node.Run(Runnable(words));
    if (absl::StrContains(result.err, "cannot be limited to one tenant")) {
      EXPECT_THAT(node.requests(), testing::IsEmpty());
      continue;
    }
    ++applied;
    EXPECT_THAT(result.out, Not(HasSubstr("globex")));
    Words requests = node.requests();
    std::erase(requests, "GET /api/v1/tenants/acme");
    EXPECT_FALSE(requests.empty()) << result.err;
    std::erase_if(requests, IsSiftedByTheCommand);
    EXPECT_THAT(requests, testing::Each(HasSubstr("acme")));
  }
  EXPECT_GT(applied, 50U);
}

}  // namespace
}  // namespace skein::ctl

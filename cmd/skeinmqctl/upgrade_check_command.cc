// `skeinmqctl upgrade-check`; see node_commands.h.
#include <CLI/CLI.hpp>
#include <ostream>

#include "cmd/skeinmqctl/lost_rights.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

int CheckUpgrade(AskedNode& node) {
  const std::optional<std::vector<LostRight>> lost = RightsLostByUpgrade(node);
  if (!lost) return node.code;
  for (const LostRight& each : *lost)
    node.out << EscapeControls(each.who + " " + each.loss + "; " + each.remedy) << "\n";
  if (lost->empty()) node.out << "no built-in user and no present worker loses a right\n";
  return kExitOk;
}

}  // namespace

void AddUpgradeCheckCommand(CLI::App* app, NodeCommands* commands) {
  commands->Add(app, "upgrade-check", "List who would lose a right by an upgrade to this release",
                &CheckUpgrade);
}

}  // namespace skein::ctl

#include "cmd/skeinmqctl/differences.h"

#include <algorithm>
#include <ostream>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

// Fields are sorted, so it is enough to look ahead for the next line that stays.
void PrintLineDiff(const std::string& before, const std::string& after, std::ostream& out) {
  const std::vector<std::string> old = absl::StrSplit(before, '\n', absl::SkipEmpty());
  const std::vector<std::string> now = absl::StrSplit(after, '\n', absl::SkipEmpty());
  auto next = now.begin();
  const auto add_until = [&](auto end) {
    for (; next != end; ++next)
      out << "+ " << EscapeControls(*next) << "\n";
  };
  for (const std::string& line : old) {
    const auto same = std::find(next, now.end(), line);
    if (same != now.end()) add_until(same);
    out << (same == now.end() ? "- " : "  ") << EscapeControls(line) << "\n";
    if (same != now.end()) ++next;
  }
  add_until(now.end());
}

void PrintDifferingSettings(const ops::DifferingSettings& settings, const char* prefix,
                            std::ostream& out) {
  if (!settings) return;
  const auto add_group = [](std::string* text, const ops::Texts& nodes) {
    *text += "(" + absl::StrJoin(nodes, ", ") + ")";
  };
  for (const ops::DifferingSetting& each : *settings) {
    out << prefix
        << EscapeControls(each.key + " differs between " +
                          absl::StrJoin(each.nodes, " and ", add_group))
        << "; make the nodes' files equal, and reload.\n";
  }
}

}  // namespace skein::ctl

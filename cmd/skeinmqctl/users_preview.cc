#include "cmd/skeinmqctl/users_preview.h"

#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>
#include <ostream>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/users/user_json.h"
#include "cmd/skeinmqctl/user_lists.h"

namespace skein::ctl {
namespace {

std::string CommonPrefix(std::string_view a, std::string_view b) {
  return {a.begin(), std::ranges::mismatch(a, b).in1};
}

// Each method that returns false has set the node's `code`.
class Previewer {
 public:
  Previewer(AskedNode& node, const users::Import& import) : node_(node), import_(import) {}

  std::optional<users::Preview> Run() {
    const auto first = node_.AskJson({"GET", "/api/v1/users", {{"limit", "1"}}});
    if (!first) return std::nullopt;
    preview_.total = first->value("total", uint64_t{0});
    preview_.open_without_role = first->value("open_without_role", false);
    if (!FindRoles() || !FindExisting()) return std::nullopt;
    // A node of release 25255be reports no free room, and cannot list users by client id.
    if (const auto room = first->find("room"); room != first->end()) {
      if (!FindTies()) return std::nullopt;
      preview_.room = {room->value("users", UINT64_MAX), room->value("roles", UINT64_MAX),
                       room->value("bytes", UINT64_MAX)};
    }
    return std::move(preview_);
  }

 private:
  // Calls visit(row) for each row of a list that has pages.
  bool ForEachRow(const char* list, const char* parameter, const std::string& value,
                  const std::function<void(const users::Json&)>& visit) {
    for (users::Json next = ""; next.is_string();) {
      const auto page = node_.AskJson(
          {"GET",
           absl::StrCat("/api/v1/", list),
           {{parameter, value}, {"limit", "1000"}, {"cursor", next.get<std::string>()}}});
      if (!page) return false;
      if (!page->contains(list) || !page->contains("next")) return node_.NotUnderstood(), false;
      for (const users::Json& row : (*page)[list]) {
        if (row.is_object() && row.contains("name") && row["name"].is_string()) visit(row);
      }
      next = (*page)["next"];
    }
    return true;
  }

  bool FindRoles() {
    return ForEachRow("roles", "prefix", "", [&](const users::Json& role) {
      const std::string name = role["name"];
      const auto own = import_.roles().find(name);
      const bool differs = own != import_.roles().end() && role.value("rules", users::Json()) !=
                                                               users::RulesJson(own->second.rules);
      preview_.roles[name] = {role.value("users", uint64_t{0}), differs};
    });
  }

  bool FindExisting() {
    const std::vector<users::ImportedUser>& all = import_.users();
    if (all.empty()) return true;
    const std::string prefix = CommonPrefix(all.front().name, all.back().name);
    return ForEachRow("users", "prefix", prefix, [&](const users::Json& user) {
      if (import_.Find(user["name"]) != nullptr) preview_.existing.push_back(user["name"]);
    });
  }

  bool FindTies() {
    std::optional<std::string> prefix;
    for (const users::ImportedUser& user : import_.users()) {
      const std::string_view id = users::TiedIdOf(user.value);
      if (!id.empty()) prefix = prefix ? CommonPrefix(*prefix, id) : std::string(id);
    }
    if (!prefix.has_value()) return true;
    return ForEachRow("users", "client_id_prefix", *prefix, [&](const users::Json& holder) {
      preview_.tied_users[holder.value("client_id", "")] = holder.value("name", "");
    });
  }

  AskedNode& node_;
  const users::Import& import_;
  users::Preview preview_;
};

}  // namespace

std::optional<users::Preview> PreviewImport(AskedNode& node, bool overwrite,
                                            users::Import* import) {
  std::optional<users::Preview> preview = Previewer(node, *import).Run();
  if (!preview.has_value()) return std::nullopt;
  const Remarks remarks = users::CheckImport(*preview, overwrite, import);
  if (!ReportErrors(*import, node.err)) {
    node.code = kExitProblem;
    return std::nullopt;
  }
  for (const std::string& warning : remarks.warnings)
    node.err << "skeinmqctl: warning: " << warning << "\n";
  for (const std::string& note : remarks.notes)
    node.err << "skeinmqctl: note: " << note << "\n";
  return preview;
}

}  // namespace skein::ctl

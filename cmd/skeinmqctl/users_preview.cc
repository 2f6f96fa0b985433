#include "cmd/skeinmqctl/users_preview.h"

#include <algorithm>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <ostream>
#include <set>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "broker/auth/rule_text.h"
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
  Previewer(AskedNode& node, bool overwrite, users::Import* import)
      : node_(node), overwrite_(overwrite), import_(*import) {}

  std::optional<Preview> Run() {
    const auto first = node_.AskJson({"GET", "/api/v1/users", {{"limit", "1"}}, {}});
    if (!first) return std::nullopt;
    preview_.total = first->value("total", uint64_t{0});
    if (!CheckRoles() || !FindExisting()) return std::nullopt;
    // A node of release 25255be reports no free room, and cannot list users by client id.
    if (first->contains("room")) {
      if (!CheckTies()) return std::nullopt;
      CheckRoom((*first)["room"]);
    }
    if (!ReportErrors(import_, node_.err)) {
      node_.code = kExitProblem;
      return std::nullopt;
    }
    WarnOfUsersWithoutRole(first->value("open_without_role", false));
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
           {{parameter, value}, {"limit", "1000"}, {"cursor", next.get<std::string>()}},
           {}});
      if (!page) return false;
      if (!page->contains(list) || !page->contains("next")) return node_.NotUnderstood(), false;
      for (const users::Json& row : (*page)[list]) {
        if (row.is_object() && row.contains("name") && row["name"].is_string()) visit(row);
      }
      next = (*page)["next"];
    }
    return true;
  }

  // The roles that users name are in the file or in the cluster.
  bool CheckRoles() {
    std::map<std::string, size_t> missing = import_.named_roles();
    std::erase_if(missing, [&](const auto& each) { return import_.roles().contains(each.first); });
    const bool listed = ForEachRow("roles", "prefix", "", [&](const users::Json& role) {
      const std::string name = role["name"];
      missing.erase(name);
      const auto own = import_.roles().find(name);
      if (own == import_.roles().end()) return;
      existing_roles_.insert(name);
      if (role.value("rules", users::Json()) == users::RulesJson(own->second.rules)) return;
      const std::string clash =
          absl::StrCat("the cluster has a role ", auth::Quoted(name), " with other rules, and ",
                       role.value("users", uint64_t{0}), " users with that role");
      if (overwrite_) {
        node_.err << "skeinmqctl: warning: " << clash << "; they get the file's rules\n";
      } else {
        import_.Refuse(
            0, clash + "; --overwrite gives them the file's rules, and replaces the file's users");
      }
    });
    for (const auto& [role, line] : missing) {
      import_.Refuse(line, "there is no role " + auth::Quoted(role) +
                               "; create it with `skeinmqctl roles set`");
    }
    return listed;
  }

  bool FindExisting() {
    const std::vector<users::ImportedUser>& all = import_.users();
    if (all.empty()) return true;
    const std::string prefix = CommonPrefix(all.front().name, all.back().name);
    return ForEachRow("users", "prefix", prefix, [&](const users::Json& user) {
      if (import_.Find(user["name"]) != nullptr) preview_.existing.push_back(user["name"]);
    });
  }

  bool Exists(const users::ImportedUser& user) const {
    return std::ranges::binary_search(preview_.existing, user.name);
  }
  bool IsWritten(const users::ImportedUser& user) const { return overwrite_ || !Exists(user); }

  bool CheckTies() {
    absl::flat_hash_map<std::string_view, const users::ImportedUser*> tied;
    std::string prefix;
    for (const users::ImportedUser& user : import_.users()) {
      const std::string_view id = users::TiedIdOf(user.value);
      if (id.empty() || !IsWritten(user)) continue;
      prefix = tied.empty() ? std::string(id) : CommonPrefix(prefix, id);
      tied[id] = &user;
    }
    if (tied.empty()) return true;
    return ForEachRow("users", "client_id_prefix", prefix, [&](const users::Json& holder) {
      const std::string name = holder["name"];
      const std::string id = holder.value("client_id", "");
      const auto found = tied.find(id);
      if (found != tied.end() && found->second->name != name)
        import_.Refuse(found->second->line, users::SecondTieText(id, name));
    });
  }

  // The estimate of the bytes is slightly below what the node will count.
  void CheckRoom(const users::Json& room) {
    constexpr size_t kLeastHashBytes = 48;
    constexpr size_t kLeastEntryBytes = 4;
    const std::optional<auth::PasswordHash> quick = auth::QuickHash("any");
    const size_t quick_bytes = quick ? Encode(users::User{{}, {*quick}}).size() : kLeastHashBytes;
    uint64_t bytes = 0;
    for (const users::ImportedUser& user : import_.users()) {
      if (Exists(user)) continue;
      bytes += kLeastEntryBytes + user.name.size() + user.value.size();
      if (!user.password.empty())
        bytes += import_.NeedsSlowHash(user) ? kLeastHashBytes : quick_bytes;
    }
    for (const auto& [name, role] : import_.roles()) {
      if (!existing_roles_.contains(name))
        bytes += kLeastEntryBytes + name.size() + Encode(role).size();
    }
    const auto check = [&](const char* what, uint64_t needed, const char* limit) {
      const uint64_t left = room.value(what, UINT64_MAX);
      if (needed <= left) return;
      import_.Refuse(0, absl::StrCat("it would add ", needed, " ", what, ", but ", limit,
                                     " leaves room for ", left, "; raise it on all nodes"));
    };
    check("users", import_.users().size() - preview_.existing.size(), "limits.max_users");
    check("roles", import_.roles().size() - existing_roles_.size(), "limits.max_users");
    check("bytes", bytes, "limits.max_user_bytes");
  }

  void WarnOfUsersWithoutRole(bool open) {
    const auto count = std::ranges::count_if(import_.users(), [&](const auto& each) {
      const std::optional<users::User> user = users::DecodeUser(each.name, each.value);
      return user && user->roles.empty() && user->rules.empty() && !user->superuser &&
             IsWritten(each);
    });
    if (count == 0) return;
    node_.err << (open ? "skeinmqctl: warning: " : "skeinmqctl: note: ") << count
              << " users have no role and no rule, so the node's rules decide; "
              << (open ? users::kOpenWithoutRole : "see --role") << "\n";
  }

  AskedNode& node_;
  const bool overwrite_;
  users::Import& import_;
  Preview preview_;
  std::set<std::string> existing_roles_;
};

}  // namespace

std::optional<Preview> PreviewImport(AskedNode& node, bool overwrite, users::Import* import) {
  return Previewer(node, overwrite, import).Run();
}

}  // namespace skein::ctl

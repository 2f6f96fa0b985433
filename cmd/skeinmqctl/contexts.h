// Which node a command asks, and for which tenant.
//
// Purpose: merges the flags, the environment and the saved contexts; docs/reference/command-line.md
// has the order. The variables begin with SKEINMQCTL_, because SKEINMQ_ configures the broker in
// the same pod. Thread: called from main. Errors: InvalidArgument, with the place and the cause.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct Context {
  // Takes the fields that `other` has.
  void Overlay(const Context& other);

  std::optional<std::string> server, token_file, ca, cert, key, tenant;
};

// The key "token_file" has the flag --token-file and the variable SKEINMQCTL_TOKEN_FILE.
struct ContextField {
  std::string flag() const;
  bool is_file() const { return std::string_view(type) == "FILE"; }

  const char* key;
  std::optional<std::string> Context::*value;
  const char* type;
  const char* help;
};

inline constexpr auto kContextFields = std::to_array<ContextField>({
    {"server", &Context::server, "URL",
     "The node's admin.listen (default: the context's, or http://127.0.0.1:9883)"},
    {"token_file", &Context::token_file, "FILE",
     "File whose first line is the token, as in admin.token_file or admin.tokens "
     "(default, without --server: /etc/skeinmq/admin-token if it may be read)"},
    {"ca", &Context::ca, "FILE",
     "With https: the authority of the node's certificate (default: the system's)"},
    {"cert", &Context::cert, "FILE", "PEM: the client certificate"},
    {"key", &Context::key, "FILE", "Its key"},
    {"tenant", &Context::tenant, "TENANT",
     "Work inside this tenant, with names as its devices see them"},
});

struct SavedContexts {
  // The error names the contexts that exist.
  absl::StatusOr<Context> Find(const std::string& name) const;

  std::string current;  // empty: none
  std::map<std::string, Context> by_name;
};

// A missing file has no contexts.
absl::StatusOr<SavedContexts> ReadContexts();
// Reads, changes and writes the file under a lock. If change() fails, nothing is written.
absl::Status ChangeContexts(const std::function<absl::Status(SavedContexts*)>& change);

// As the command line gives them.
struct CommonFlags {
  Context given;
  std::optional<std::string> context;
  bool no_tenant = false;
  bool json = false;
};

struct ResolvedContext {
  ServerOptions ToServer() const;

  std::string name;  // of the saved context; empty: none is used
  Context values;
  std::string token;  // of SKEINMQCTL_TOKEN
};
absl::StatusOr<ResolvedContext> ResolveContext(const CommonFlags& flags);

}  // namespace skein::ctl

// Passwords from Secrets of Kubernetes, as files (docs/adr/0029).
//
// Purpose: the volumes of a pod are fixed, so a user with a new Secret would need a new pod. This
// keeps a folder, which a password_file authenticator reads, equal to a list of users and their
// Secrets. Owner: the process. Thread: one of its own. Limits: the list is looked at each second,
// the Secrets every 30 s. Errors: a user whose Secret or key is gone is removed; while the API
// server does not answer, or refuses, listed users keep their password. Both are logged.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/notification.h"
#include "broker/base/log.h"
#include "broker/net/http_session.h"
#include "cluster/coordinator/kubernetes_api.h"

namespace skein::cluster {

class UserSecrets {
 public:
  struct Options {
    std::string account;  // folder with namespace, ca.crt and token
    std::string list;     // file with lines USER SECRET KEY; # begins a comment line
    std::string folder;   // gets a file for each user
  };

  // Fills the folder first. Fails if the folder cannot be filled, unless an earlier process has
  // filled it.
  static absl::StatusOr<std::unique_ptr<UserSecrets>> Start(Options options, Logger* log);
  ~UserSecrets();

 private:
  struct User {
    std::string name, secret, key;
    bool operator==(const User&) const = default;
  };

  UserSecrets(Options options, Logger* log) : options_(std::move(options)), log_(*log) {}

  void Run();
  absl::StatusOr<std::vector<User>> ReadList() const;
  absl::Status Refresh();
  absl::Status RemoveAllBut(const std::vector<User>& users) const;
  // Returns the user's password, or nullopt if there is no such Secret or key.
  absl::StatusOr<std::optional<std::string>> Fetch(const User& user);
  absl::Status Store(const User& user, const std::optional<std::string>& password) const;
  void Report(const std::string& problem);

  const Options options_;
  const std::string api_ = KubernetesApi();
  Logger& log_;
  net::HttpSession session_;
  std::vector<User> users_;  // as the last Refresh() has read them
  std::string reported_;
  absl::Notification stop_;
  std::thread thread_;
};

}  // namespace skein::cluster

// Asks all nodes how the passwords of some users are used.
//
// Purpose: the question names each password, so the answer does not depend on how current the other
// node's users are. Owner: ApiRotations. Thread: any of the API's. Errors: a node that does not
// answer, or is of a release without this question, is silent.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/admin/clients.h"
#include "broker/admin/peers.h"
#include "broker/auth/password_use.h"
#include "broker/users/user.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

inline constexpr char kRotationsPath[] = "/api/v1/user-rotations";

class PasswordSurvey {
 public:
  struct Result {
    // `index` is that of the password in user.passwords.
    auth::PasswordUse UseOf(const users::User& user, size_t index) const;

    auth::PasswordUses uses;
    std::vector<std::string> silent_nodes;
  };

  // `peers` may be null.
  PasswordSurvey(users::Directory* directory, Clients* clients, Peers* peers)
      : directory_(directory), clients_(clients), peers_(peers) {}

  // `who` is the operator, for the other nodes' logs.
  absl::StatusOr<Result> Run(const std::string& who, const std::vector<users::User>& users);

  // Answers the GET of kRotationsPath that Run() sends from another node.
  Response AnswerNode(const Request& request);

 private:
  absl::Status AddOwnPart(auth::PasswordUses* uses);

  users::Directory* const directory_;
  Clients* const clients_;
  Peers* const peers_;
};

}  // namespace skein::admin

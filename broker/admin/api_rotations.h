// The admin API about the password rotations of many users.
//
// Purpose: starts, finishes or cancels the rotation of a role, and shows who still uses the old
// password. Owner: ApiUsers. Thread: any of the API's. Limits: kMostRows users a request; a cursor
// leads to the next ones. Errors: a status with {"error": ...}.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/clients.h"
#include "broker/admin/http.h"
#include "broker/admin/peers.h"
#include "broker/admin/user_writer.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

inline constexpr char kRotationsPath[] = "/api/v1/user-rotations";

struct PasswordSurvey;

class ApiRotations {
 public:
  // `peers` may be null.
  ApiRotations(users::Directory* directory, UserWriter* writer, Clients* clients, Peers* peers)
      : directory_(directory), writer_(writer), clients_(clients), peers_(peers) {}

  Reply List(const Request& request);
  Reply Change(const Request& request);

 private:
  // Asks all nodes how these users' passwords are used; `who` is the operator, for their logs. The
  // question names each password, so the answer does not depend on how current a node's users are.
  // A node that does not answer, or is of a release without this question, is silent.
  absl::StatusOr<PasswordSurvey> Survey(const std::string& who,
                                        const std::vector<users::User>& users);
  // Answers the GET of kRotationsPath that Survey() sends from another node.
  Response AnswerNode(const Request& request);
  absl::Status AddOwnPart(auth::PasswordUses* uses);

  users::Directory* const directory_;
  UserWriter* const writer_;
  Clients* const clients_;
  Peers* const peers_;
};

}  // namespace skein::admin

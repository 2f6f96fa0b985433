// The admin API about the password rotations of many users.
//
// Purpose: starts, finishes or cancels the rotation of a role, and shows who still uses the old
// password. Owner: ApiUsers. Thread: any of the API's. Limits: kMostRows users a request; a cursor
// leads to the next ones. Errors: a status with {"error": ...}.
#pragma once

#include "broker/admin/http.h"
#include "broker/admin/password_survey.h"
#include "broker/admin/user_writer.h"

namespace skein::admin {

class ApiRotations {
 public:
  ApiRotations(users::Directory* directory, UserWriter* writer, Clients* clients, Peers* peers)
      : directory_(directory), writer_(writer), survey_(directory, clients, peers) {}

  Response List(const Request& request);
  Response Change(const Request& request);

 private:
  users::Directory* const directory_;
  UserWriter* const writer_;
  PasswordSurvey survey_;
};

}  // namespace skein::admin

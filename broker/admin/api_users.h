// The admin API about built-in users and their roles.
//
// Purpose: reads users and roles from this node's catalog, and changes them for the whole cluster.
// Only the export contains password hashes. A generated password appears only in the answer that
// creates it. Owner: Api. Thread: any of the API's. Limits: kMostRows a page, and those of
// UserWriter and user_batch.h. Errors: a status with {"error": ...}.
#pragma once

#include <string>

#include "broker/admin/api_rotations.h"
#include "broker/admin/api_user_import.h"
#include "broker/admin/http.h"
#include "broker/admin/router.h"
#include "broker/admin/user_writer.h"
#include "broker/base/log.h"

namespace skein::users {
class Directory;
}  // namespace skein::users

namespace skein::admin {

class ApiUsers {
 public:
  static constexpr size_t kExportPageBytes = 1 << 20;

  // If `directory` is null, the node has no built-in users, and every route answers 409.
  ApiUsers(users::Directory* directory, Clients* clients, Peers* peers, bool on_disk, Logger* log);

  void AddTo(Router* router);

 private:
  Reply ListUsers(const Request& request);
  Response ShowUser(const Request& request, const std::string& name);
  Reply AddUser(const Request& request);
  Reply ChangeUser(const Request& request, const std::string& name);
  Reply Rotate(const Request& request, const std::string& name);
  Response DeleteUser(const Request& request, const std::string& name);
  Reply ListRoles(const Request& request);
  Response ShowRole(const Request& request, const std::string& name);
  Reply SetRole(const Request& request, const std::string& name);
  Response DeleteRole(const Request& request, const std::string& name);
  Reply ChangeMany(const Request& request);
  Reply Export(const Request& request);

  users::Directory* const directory_;
  Logger* const log_;
  UserWriter writer_;
  ApiUserImport import_;
  ApiRotations rotations_;
};

}  // namespace skein::admin

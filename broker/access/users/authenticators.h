// Logins of built-in users: by password, and by a registered certificate.
//
// Purpose: the authenticators of `type: builtin`, and of `type: certificate` with `registered`.
// Neither decides a login by a table that may have missed a revocation. The login waits until the
// table is current, and gets CONNACK 0x88 if the wait times out. Such a login, and that of a
// disabled user, is never passed to the next authenticator. Owner: the chain. Thread: any. Limits:
// as PasswordCheck and Catalog::Await().
#pragma once

#include <memory>

#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/password_check.h"
#include "broker/access/users/directory.h"

namespace skein::users {

struct LoginOptions {
  bool by_client_id = false;        // the client id names the user, whatever user name is sent
  bool unknown_user_denied = true;  // else the next authenticator is asked
  bool serves_when_unsure = false;  // decide by the node's table even if it is not current
};

// The directory outlives all logins.
std::shared_ptr<auth::Authenticator> MakePasswordLogin(Directory* directory,
                                                       const LoginOptions& options,
                                                       const auth::PasswordCheck& check);

// Accepts a login only if `certificates` allows it synchronously, and
// Directory::FindByCertificate() finds an enabled user.
std::shared_ptr<auth::Authenticator> MakeRegisteredLogin(
    Directory* directory, const LoginOptions& options,
    std::shared_ptr<auth::Authenticator> certificates);

}  // namespace skein::users

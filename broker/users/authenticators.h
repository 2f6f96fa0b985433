// Logins of built-in users: by password, and by a registered certificate.
//
// Purpose: the authenticators of `type: builtin`, and of `type: certificate` with `registered`.
// Neither decides by a table that may have missed a revocation: such a login waits for the
// catalog's gate, and then gets CONNACK 0x88. That, and a disabled user, is never left to the next
// authenticator. Owner: the chain. Thread: any. Limits: as PasswordCheck and Catalog::Await().
#pragma once

#include <memory>

#include "broker/auth/authenticator.h"
#include "broker/auth/password_check.h"
#include "broker/users/directory.h"

namespace skein::users {

struct LoginOptions {
  bool by_client_id = false;        // the client id names the user, whatever user name is sent
  bool unknown_user_denied = true;  // else the next authenticator is asked
  bool serves_when_unsure = false;  // decides by the table that it has while the gate is closed
};

// The directory outlives all logins.
std::shared_ptr<auth::Authenticator> MakePasswordLogin(Directory* directory,
                                                       const LoginOptions& options,
                                                       const auth::PasswordCheck& check);

// The user name that `certificates` grants at once has to be that of an enabled user.
std::shared_ptr<auth::Authenticator> MakeRegisteredLogin(
    Directory* directory, const LoginOptions& options,
    std::shared_ptr<auth::Authenticator> certificates);

}  // namespace skein::users

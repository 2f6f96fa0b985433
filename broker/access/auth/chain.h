// The authenticators of a node, and which listener asks which, in order.
//
// Purpose: the authenticator that shards know. The first answer that allows or denies is the
// answer; whoever ignores passes on to the next. Without an answer: an anonymous client (no method;
// an empty user name, or neither name nor password) comes in where the listener allows that; a
// listener that has no authenticators and allows anonymous clients lets anybody in, but believes no
// name; everybody else is denied. Bans come first. Names that an authenticator grants (a token's, a
// back end's) keep the rules of those in CONNECT: UTF-8 without U+0000, which names the broker's
// own queues. Thread: Begin() on any shard; Replace() on any thread: conversations that have begun
// end with the chain they began with. Limits: none of its own; who never answers is closed by
// Limits::connect_timeout_ms.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/access/auth/authenticator.h"
#include "broker/access/auth/credential_history.h"
#include "broker/base/mutex.h"

namespace skein::auth {

// Says who is banned. Any thread.
class BanList {
 public:
  virtual ~BanList() = default;
  // False: nobody is banned, so nobody need be asked about.
  virtual bool Anybody() const = 0;
  // Null: not banned. Otherwise why, static storage.
  virtual const char* Find(std::string_view client_id, std::string_view user_name,
                           std::string_view address) const = 0;
  // A client that may come in does. Not null: it has done so too often and may not. That is between
  // the client id and this user: nobody can have the client of another one banned.
  virtual const char* NoteConnect(std::string_view client_id, std::string_view user_name) = 0;
};

// Asked at each CONNECT about the address, which is that of a load balancer's client if there is
// one. Null: may connect; else why not, static storage. Any thread.
using AdmitSource = std::function<const char*(std::string_view listener, std::string_view address)>;

// Gives the grant of any authenticator its tenant and its whole names. Returns why not, or null.
const char* SettleTenant(const ConnectRequest& request, Grant* grant);

struct ChainOptions {
  // By listener name; a listener that is not here has none.
  std::map<std::string, std::vector<std::shared_ptr<Authenticator>>, std::less<>> listeners;
  // ProofOfAuthenticator() of each: its clients stay only while their listener asks it.
  std::map<const Authenticator*, uint64_t> proofs;
  std::set<uint64_t> proofs_of_accounts;  // those of them that log built-in users in
  // By those proofs: who is asked about the topics of the authenticator's clients.
  std::map<uint64_t, std::shared_ptr<TopicAuthority>> authorities;
  std::map<std::string, std::string, std::less<>> tenants;   // of the listeners that have one
  std::function<bool()> has_tenants = [] { return false; };  // see Grant::tenant_ignored
  // Hears of each login with Grant::ignored_fields, on any thread.
  std::function<void(const Grant&)> on_ignored_fields = [](const Grant&) {};
  // Listeners that admit no anonymous client, whatever a request says of them.
  std::set<std::string, std::less<>> closed_to_anonymous;
  std::shared_ptr<Authenticator> accounts;  // knows the built-in users; null: there are none
  bool accounts_ask_about_topics = false;   // see Rights::asks_about_topics
  std::shared_ptr<BanList> bans;            // null: nobody
  AdmitSource admit;                        // empty: everybody
  bool user_name_is_client_id = false;      // a proven user name must be the client id
  bool require_client_id = false;           // the broker assigns none
  bool session_keeps_user = true;           // nobody is given the session of another user
  // By listener: returns true if its TLS rules revoke the anchor, or one of the revocation ids.
  std::map<std::string, std::function<bool(uint64_t, std::span<const uint64_t>)>, std::less<>> tls;
  std::shared_ptr<const CredentialHistory> history = std::make_shared<CredentialHistory>();
};

// Returns the keys of the listeners' authenticators, and of the entries in their files.
std::vector<CredentialHistory::Key> CredentialKeysOf(const ChainOptions& options);

class Chain final : public Authenticator {
 public:
  explicit Chain(ChainOptions options);

  void Replace(ChainOptions options);

  Decision Begin(const ConnectRequest& request, const Done& done,
                 std::unique_ptr<Exchange>* exchange) override;
  // By any authenticator that the listener has now.
  bool StillHolds(std::string_view listener, std::string_view user_name, uint64_t proof) override;
  // For all authenticators of all listeners. Without any, nothing is known about users.
  bool IsRemoved(std::string_view user_name, bool listed) override;
  uint64_t AuthenticatorOf(std::string_view listener, std::string_view user_name,
                           uint64_t proof) override;
  uint64_t OnlyAuthenticatorOf(std::string_view listener, bool built_in) override;
  // By the login's listener. If this node has none of that name, any listener can keep it valid.
  Revocation RevocationOf(std::string_view own_name, const WillLogin& login) override;
  std::shared_ptr<const WatchedLogin> WatchAgain(std::string_view own_name,
                                                 const Credential& credential) override;
  std::shared_ptr<TopicAuthority> AuthorityOf(uint64_t proof) override;
  // By ChainOptions::accounts.
  std::optional<Rights> RightsOf(std::string_view user_name) override;
  bool IsReserved(std::string_view client_id, std::string_view user_name) override;
  Standing StandingOf(std::string_view user_name, std::string_view client_id,
                      const Account& account) override;
  Decision Confirm(Decision login, const Done& done) override;

 private:
  Guarded<std::shared_ptr<const ChainOptions>> options_;
};

}  // namespace skein::auth

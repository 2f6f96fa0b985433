#include "broker/access/auth/scram_file.h"

#include <openssl/rand.h>

#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/access/auth/scram_conversation.h"
#include "broker/access/auth/user_lines.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"

namespace skein::auth {
namespace {

constexpr size_t kMinDecoySecretBytes = 16;
constexpr size_t kNonceBytes = 18;  // 24 characters of base64

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  const int drawn =
      RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(bytes.size()));
  return drawn == 1 ? bytes : std::string();
}

// Both are codes that CONNACK has; of DISCONNECT's, which answers a failed re-authentication, only
// the second is one.
Decision Denied(bool again, const char* why) {
  return Decision::Deny(
      again ? mqtt::ReasonCode::kNotAuthorized : mqtt::ReasonCode::kBadUserNameOrPassword, why);
}

class ScramExchange final : public Exchange {
 public:
  // proof: 0 for a user that is not there.
  ScramExchange(const ScramFirst& first, ScramCredential credential, std::string_view nonce,
                uint64_t proof, bool again)
      : conversation_(first, std::move(credential), nonce),
        user_(first.user),
        proof_(proof),
        again_(again) {}

  const std::string& challenge() const { return conversation_.challenge(); }

  Decision Step(std::string_view data, const Done&) override {
    std::optional<std::string> signature = conversation_.Finish(data);
    if (!signature.has_value() || proof_ == 0)
      return Denied(again_, "SCRAM: wrong user name, password or message");
    Grant grant;
    grant.user_name = user_;
    grant.proof = proof_;
    return Decision::Allow(std::move(grant), *std::move(signature));
  }

 private:
  ScramConversation conversation_;
  const std::string user_;
  const uint64_t proof_;
  const bool again_;
};

}  // namespace

std::string ScramFile::NewSecret() {
  return RandomBytes(32);
}

absl::StatusOr<std::shared_ptr<ScramFile>> ScramFile::Load(const ScramFileOptions& options) {
  ASSIGN_OR_RETURN(const std::string text, ReadText(options.file, kLargestUserFile));
  return Parse(options, text);
}

absl::StatusOr<std::shared_ptr<ScramFile>> ScramFile::Parse(const ScramFileOptions& options,
                                                            std::string_view text) {
  if (options.secret.size() < kMinDecoySecretBytes)
    return absl::InternalError("SCRAM needs a secret of 16 bytes or more");
  std::shared_ptr<ScramFile> made(new ScramFile(options.secret));
  const auto take = [&](std::string_view user, std::string_view rest) -> const char* {
    if (!ScramUserFits(user))
      return "a user name is UTF-8 of at most 1024 bytes without control characters";
    std::optional<ScramCredential> credential = ScramCredential::Parse(rest);
    if (!credential.has_value()) {
      return "not of the form SCRAM-SHA-256$4096..10000000:salt$StoredKey:ServerKey; use "
             "skeinmqctl passwd --scram";
    }
    User known{*std::move(credential), ProofOf(rest)};
    return made->users_.try_emplace(std::string(user), std::move(known)).second
               ? nullptr
               : "this user is given twice";
  };
  RETURN_IF_ERROR(ForEachUser(options.file, text, "not of the form user:credential", take));
  made->ChooseDecoy();
  return made;
}

void ScramFile::ChooseDecoy() {
  std::map<std::pair<uint32_t, size_t>, size_t> counts;
  size_t most = 0;
  for (const auto& [name, user] : users_)
    ++counts[{user.credential.iterations, user.credential.salt.size()}];
  for (const auto& [figures, count] : counts) {
    if (count <= most) continue;
    most = count;
    std::tie(decoy_iterations_, decoy_salt_bytes_) = figures;
  }
}

ScramCredential ScramFile::DecoyOf(std::string_view user) const {
  const std::string name(user);
  ScramCredential decoy;
  decoy.iterations = decoy_iterations_;
  // Two blocks are as much as the longest salt.
  decoy.salt = std::string(AsText(ScramHmac(secret_, "salt 1 " + name)));
  decoy.salt += AsText(ScramHmac(secret_, "salt 2 " + name));
  decoy.salt.resize(decoy_salt_bytes_);
  decoy.stored_key = ScramHmac(secret_, "stored " + name);
  return decoy;
}

bool ScramFile::StillHolds(std::string_view, std::string_view user_name, uint64_t proof) {
  const auto found = users_.find(std::string(user_name));
  return found != users_.end() && found->second.proof == proof;
}

void ScramFile::ForEachEntry(const VisitEntry& visit) const {
  for (const auto& [user_name, user] : users_)
    visit(user_name, user.proof);
}

bool ScramFile::IsRemoved(std::string_view user_name, bool) {
  return !users_.contains(std::string(user_name));
}

Decision ScramFile::Begin(const ConnectRequest& request, const Done&,
                          std::unique_ptr<Exchange>* exchange) {
  if (request.method != kScramMethod) return Decision::Ignore();
  const std::optional<ScramFirst> first = ScramFirst::Read(request.data);
  if (!first.has_value())
    return Denied(request.again, "SCRAM: the client's first message is malformed");
  // A user name in CONNECT, or that of the connection [MQTT-4.12.1], is the same or a mistake.
  if (request.again ? request.user_name != first->user
                    : request.user_name.value_or(first->user) != first->user)
    return Denied(request.again, "SCRAM: not the user name of the connection");
  const std::string random = RandomBytes(kNonceBytes);
  if (random.empty())
    return Decision::Deny(mqtt::ReasonCode::kServerUnavailable, "no random numbers");
  // Made for everybody, so that it takes as long.
  ScramCredential credential = DecoyOf(first->user);
  const auto found = users_.find(first->user);
  uint64_t proof = 0;
  if (found != users_.end()) {
    credential = found->second.credential;
    proof = found->second.proof;
  }
  auto made = std::make_unique<ScramExchange>(*first, std::move(credential),
                                              absl::Base64Escape(random), proof, request.again);
  Decision decision = Decision::Continue(made->challenge());
  *exchange = std::move(made);
  return decision;
}

}  // namespace skein::auth

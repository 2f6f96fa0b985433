#include "broker/session/will_login_codec.h"

#include "skein/entries/v1/entries.pb.h"

namespace skein::session {

std::string EncodeWillLogin(const WillLogin& login) {
  entries::v1::WillLogin out;
  out.set_listener(login.listener);
  out.set_authenticator(login.credential.authenticator);
  out.set_proof(login.credential.proof);
  out.set_question(login.credential.question);
  out.set_fingerprint(login.credential.fingerprint);
  out.set_anchor(login.anchor);
  out.mutable_revocation_ids()->Add(login.revocation_ids.begin(), login.revocation_ids.end());
  out.set_node_actions(login.node_actions);
  out.set_asks_about_topics(login.asks_about_topics);
  out.set_address(login.address);
  return out.SerializeAsString();
}

WillLoginPtr DecodeWillLogin(const std::string& bytes) {
  if (bytes.empty()) return nullptr;
  entries::v1::WillLogin in;
  if (!in.ParseFromString(bytes)) return nullptr;
  return std::make_shared<const WillLogin>(
      WillLogin{in.listener(),
                {in.authenticator(), in.proof(), in.question(), in.fingerprint()},
                in.anchor(),
                {in.revocation_ids().begin(), in.revocation_ids().end()},
                static_cast<uint8_t>(in.node_actions()),
                in.asks_about_topics(),
                in.address()});
}

}  // namespace skein::session

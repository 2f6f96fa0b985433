#include "broker/shard/clients/topic_questions.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "broker/base/cache_bytes.h"
#include "broker/mqtt/codec.h"
#include "broker/routing/topic.h"
#include "broker/shard/clients/auto_filters.h"
#include "broker/shard/publish/due_time.h"

namespace skein::shard::clients {

using auth::TopicAnswers;
using auth::TopicQuestion;

namespace {

// peer: ADDRESS:PORT or [ADDRESS]:PORT.
std::string_view WithoutPort(std::string_view peer) {
  return peer.starts_with('[') ? peer.substr(1, peer.find(']') - 1)
                               : peer.substr(0, peer.rfind(':'));
}

}  // namespace

// --- what a packet needs. A flaw in it is left to its handler. ---

void TopicQuestions::AddQuestion(TopicQuestion question) {
  // A back end's topic may exceed the limit by a tenant's prefix.
  const size_t longest = size_t{env_.limits.max_topic_bytes} + UINT8_MAX;
  if (!question.topic.empty() && question.topic.size() + question.group.size() <= longest)
    questions_.push_back(std::move(question));
}

bool TopicQuestions::PrepareConnect(Connection& connection, const mqtt::Connect& connect,
                                    auth::Grant* grant) {
  if (grant->superuser) return true;
  if (grant->answers == nullptr) grant->answers = std::make_shared<TopicAnswers>();
  if (connection.auth == nullptr) connection.auth = std::make_unique<AuthState>();
  questions_.clear();
  const session::Session* const session = sessions_.Find(grant->client_id);
  if (session != nullptr && !connect.clean_start)
    questions_ = permissions_.StandingQuestionsOf(*session);
  if (connect.will.has_value())
    AddQuestion({TopicQuestion::Action::kPublish, std::string(connect.will->topic)});
  for (const AutoFilter& each : AutoFiltersOf(env_.options.auto_subscribe, *grant)) {
    if (each.flaw.empty()) AddQuestion(QuestionAboutFilter(each.filter, /*prefix_bytes=*/0));
  }
  return Require(connection, permissions_.MakePrincipal(connection, grant->client_id, *grant));
}

bool TopicQuestions::Prepare(Connection& connection, const mqtt::Frame& frame,
                             std::string_view bytes) {
  const session::Session& session = sessions_[connection.session];
  if (session.principal->superuser) return true;
  questions_.clear();
  if (frame.type == mqtt::PacketType::kPublish) AddPublish(connection, frame);
  if (frame.type == mqtt::PacketType::kSubscribe && connection.open())
    AddSubscribes(connection, bytes);
  if (questions_.empty()) return true;
  TopicAnswers& answers = *session.principal->answers;
  if (answers.IsFull()) answers.KeepOnly(permissions_.StandingQuestionsOf(session));
  return Require(connection, session.principal);
}

void TopicQuestions::AddPublish(const Connection& connection, const mqtt::Frame& frame) {
  mqtt::Publish publish;
  if (mqtt::DecodePublish(frame, connection.version, &publish)) return;
  if (!connection.open() && publish.qos != Qos::kAtMostOnce) return;  // it is skipped
  const size_t alias = publish.properties.topic_alias;
  if (publish.topic.empty() && connection.aliases != nullptr && alias > 0 &&
      alias <= connection.aliases->inbound.size())
    publish.topic = connection.aliases->inbound[alias - 1];
  AddQuestion(
      {TopicQuestion::Action::kPublish, std::string(publish::FinalTopicOf(env_, publish.topic))});
}

void TopicQuestions::AddSubscribe(const Connection& connection, const mqtt::Frame& frame) {
  mqtt::Subscribe packet;
  if (mqtt::DecodeSubscribe(frame, connection.version, &packet, MostFilters(env_.limits))) return;
  for (const mqtt::SubscribeEntry& entry : packet.entries) {
    const session::Session& session = sessions_[connection.session];
    const auto wish = streams::WishOf(env_, session, entry.filter, packet.properties);
    const std::string filter =
        wish ? wish->reader.filter
             : subscribes_.FilterMeantBy(session, entry.filter).value_or(std::string(entry.filter));
    if (routing::ValidateTopicFilter(filter, UINT32_MAX) == routing::FilterError::kOk)
      AddQuestion(QuestionAboutFilter(filter, connection.prefix_bytes));
  }
}

// A device with a SUBSCRIBE for each filter would otherwise queue anew for each of them.
void TopicQuestions::AddSubscribes(const Connection& connection, std::string_view bytes) {
  constexpr size_t kMost = TopicAnswers::kMaxInFlight;
  for (size_t packets = 0; packets < kMost && questions_.size() < kMost; ++packets) {
    const mqtt::FrameResult next =
        mqtt::NextFrame(bytes, env_.limits.max_packet_size, connection.version);
    if (next.status != mqtt::FrameStatus::kComplete ||
        next.frame.type != mqtt::PacketType::kSubscribe)
      return;
    AddSubscribe(connection, next.frame);
    bytes.remove_prefix(next.frame.size);
  }
}

// --- questions and replies ---

bool TopicQuestions::Require(Connection& connection, const auth::PrincipalPtr& client) {
  TopicAnswers& answers = *client->answers;
  if (!answers.Require(questions_, env_.now)) {
    const uint64_t room = env_.PartOf(CacheBytesOf(env_.limits.max_client_memory));
    if (const auth::PrincipalPtr earlier = unfinished_.Add(client, env_.now, room)) {
      answers.Inherit(*earlier->answers);
      if (connection.session == kNoSession && answers.IsFull()) answers.KeepOnly(questions_);
      if (answers.Require(questions_, env_.now)) unfinished_.Remove(*client);
    }
  }
  connection.awaits_answers = answers.waiting();
  Send(&connection, connection.session == kNoSession ? nullptr : &sessions_[connection.session],
       *client);
  return !connection.awaits_answers;
}

uint64_t TopicQuestions::AuthenticatorOf(const auth::Principal& client) const {
  return env_.ports.authenticator->AuthenticatorOf(client.listener, client.user_name, client.proof);
}

void TopicQuestions::Send(const Connection* connection, const session::Session* session,
                          const auth::Principal& client) {
  while (const std::optional<TopicQuestion> question = client.answers->NextQuestion()) {
    AnsweredTopic asked{.answers = client.answers, .question = *question};
    if (session != nullptr) asked.session = session->slot();
    auth::Waiter waiter;  // a renewal is also for the will, which outlives the connection
    if (connection != nullptr) {
      asked.slot = connection->slot;
      asked.generation = connection->generation;
      if (client.answers->waiting())
        waiter = session == nullptr ? auth::Waiter(connection->auth->waits)
                                    : client.answers->NewWaiter();
    }
    const auto done = [deliver = env_.ports.topic_reply, asked](auth::TopicReply reply) {
      AnsweredTopic answered = asked;
      answered.reply = reply;
      deliver(std::move(answered));
    };
    if (const auto authority = env_.ports.authenticator->AuthorityOf(AuthenticatorOf(client))) {
      authority->Ask(client, *question, waiter, done);
    } else {
      done({});
    }
  }
}

void TopicQuestions::OnReply(const AnsweredTopic& answered) {
  const std::shared_ptr<TopicAnswers> answers = answered.answers.lock();
  if (answers == nullptr) return;
  const bool waited = answers->waiting();
  const auto outcome = answers->OnReply(answered.question, answered.reply, env_.now);
  if (const auto held = asked_wills_.extract(answers.get())) {
    const auto& [client, will] = held.mapped();
    if (answered.reply.answer != auth::TopicAnswer::kNone &&
        !access_.MayPublishWillAs(*client, *will))
      held_wills_.Revoke(client->client_id, will->received_at());
  }
  if (answered.session && answered.question.action == TopicQuestion::Action::kPublish)
    OnReplyAboutWill(answered, outcome);
  Connection* const connection =
      answered.slot ? connections_.Find(*answered.slot, answered.generation) : nullptr;
  if (connection == nullptr || !connection->heard()) return;
  session::Session* const session =
      connection->session == kNoSession ? nullptr : &sessions_[connection->session];
  const auth::Grant* const login = session == nullptr ? &connection->auth->login->grant : nullptr;
  const auth::PrincipalPtr client =
      session != nullptr ? session->principal
                         : permissions_.MakePrincipal(*connection, login->client_id, *login);
  const bool messages_wait =
      connection->output_held && answered.question.action == TopicQuestion::Action::kSubscribe;
  if (outcome == TopicAnswers::Outcome::kFailed ||
      (messages_wait && answered.reply.answer == auth::TopicAnswer::kNone)) {
    const Termination end = Termination::Of(EndCause::kNoAnswerAboutTopic);
    if (session != nullptr) return lifecycle_.Close(*connection, end);
    return lifecycle_.RefuseConnect(*connection, end.code, end.text, client->client_id,
                                    client->user_name);
  }
  if (waited && !answers->waiting()) unfinished_.Remove(*client);
  connection->awaits_answers = client->answers->waiting();
  connections_.MarkDirty(*connection);
  Send(connection, session, *client);
  if (answered.question.action == TopicQuestion::Action::kPublish) {
    connection->allowed_publish.reset();
  } else if (session != nullptr) {
    OnReplyAboutFilter(*connection, *session, outcome);
  }
}

void TopicQuestions::OnReplyAboutFilter(Connection& connection, session::Session& session,
                                        TopicAnswers::Outcome outcome) {
  if (session.demoted) {
    if (!session.principal->superuser && permissions_.HasUnansweredFilter(session)) return;
    session.demoted = connection.output_held = false;
  } else if (outcome != TopicAnswers::Outcome::kChanged) {
    return;
  }
  access_.Judge(session);
  deliverer_.Pump(session);
}

// The session of the question may be offline by now.
void TopicQuestions::OnReplyAboutWill(const AnsweredTopic& answered,
                                      TopicAnswers::Outcome outcome) {
  session::Session* const session = sessions_.At(*answered.session);
  if (session == nullptr || session->will == nullptr || !session->asks_about_topics ||
      session->principal->answers != answered.answers.lock())
    return;
  if (outcome == TopicAnswers::Outcome::kChanged &&
      session->will->message->topic().substr(session->principal->prefix_bytes) ==
          answered.question.topic)
    access_.DropWillIfDenied(*session);
  // A recheck that has outdated the question needs one more.
  if (!session->connected()) Send(nullptr, session, *session->principal);
}

// --- renewals ---

void TopicQuestions::RenewUnanswered() {
  for (const SessionSlot slot : std::exchange(access_.unanswered(), {})) {
    const session::Session* const session = sessions_.At(slot);
    if (session == nullptr || !session->asks_about_topics) continue;
    session->connected() ? RenewStanding(*session) : AskAboutDelayedWill(*session);
  }
}

void TopicQuestions::RenewStanding(const session::Session& session) {
  if (session.principal->superuser) return;
  session.principal->answers->RenewStanding(permissions_.StandingQuestionsOf(session), env_.now);
  Send(&connections_[session.connection], &session, *session.principal);
}

void TopicQuestions::AskAboutDelayedWill(const session::Session& session) {
  const auth::Principal& client = *session.principal;
  if (session.will == nullptr || client.superuser) return;
  const std::vector<TopicQuestion> standing = permissions_.StandingQuestionsOf(session);
  client.answers->RenewStanding(std::span(standing).last(1), env_.now);
  Send(nullptr, &session, client);
}

void TopicQuestions::AskAboutHeldWill(HeldWill will) {
  const auth::PrincipalPtr client = will.client;
  const TopicQuestion question{TopicQuestion::Action::kPublish,
                               std::string(will.message->topic().substr(client->prefix_bytes))};
  asked_wills_[client->answers.get()] = std::move(will);
  client->answers->RenewStanding({&question, 1}, env_.now);
  Send(nullptr, nullptr, *client);
}

bool TopicQuestions::Concerns(const auth::TopicRecheck& order,
                              const auth::Principal& client) const {
  const std::string& user = order.user_name;
  if (!user.empty() && user != client.user_name && user != client.own_user_name()) return false;
  return order.proof == 0 || order.proof == AuthenticatorOf(client);
}

void TopicQuestions::Recheck(auth::TopicRecheck order) {
  unfinished_.RemoveIf([&](const auth::Principal& client) {
    if (!Concerns(order, client)) return false;
    client.answers->Outdate();  // its CONNECT may still be waiting
    return true;
  });
  Walk& walk = walks_.emplace_back(Walk{std::move(order)});
  held_wills_.ForEach([&](const Wills::Due& will) {
    if (auth::PrincipalPtr client = RecoverAskingClient(will);
        client && Concerns(walk.whom, *client))
      walk.held_wills.push_back({std::move(client), will.message});
  });
}

auth::PrincipalPtr TopicQuestions::RecoverAskingClient(const session::Session& session) const {
  if (session.connected() || !session.will->trusted || session.principal == nullptr ||
      session.principal->proof != 0 || session.last_seen.empty())
    return nullptr;
  const session::LastSeen seen = session.last_seen.Unpack();
  auth::Principal client = *session.principal;
  const auto built_in = static_cast<bool>(client.account);
  const WillLoginPtr& login = session.will->login;
  client.proof = login != nullptr
                     ? login->credential.authenticator
                     : env_.ports.authenticator->OnlyAuthenticatorOf(seen.listener, built_in);
  client.listener = seen.listener;
  client.address = WithoutPort(seen.address);
  return MakeAsking(std::move(client), built_in);
}

auth::PrincipalPtr TopicQuestions::RecoverAskingClient(const Wills::Due& will) const {
  if (will.login == nullptr || !will.login->asks_about_topics) return nullptr;
  auth::Principal client{will.client_id, will.user_name, will.login->address, will.login->listener};
  env_.tenants.Confine(&client);
  client.proof = will.login->credential.authenticator;
  // A built-in user's login leaves no action to the node's rules, see NodeActionsOf().
  return MakeAsking(std::move(client), /*built_in=*/will.login->node_actions == 0);
}

auth::PrincipalPtr TopicQuestions::MakeAsking(auth::Principal client, bool built_in) const {
  auth::Authenticator& logins = *env_.ports.authenticator;
  if (logins.AuthorityOf(client.proof) == nullptr) return nullptr;
  if (const auto rights = built_in ? logins.RightsOf(client.user_name) : std::nullopt) {
    if (rights->superuser && client.prefix_bytes == 0) return nullptr;
    client.own_rules = rights->rules;
    if (!client.account) client.account.id = rights->account_id;
  }
  client.answers = std::make_shared<TopicAnswers>();
  return std::make_shared<const auth::Principal>(std::move(client));
}

void TopicQuestions::RecheckSession(const auth::TopicRecheck& order, session::Session& session) {
  if (!session.connected() && session.will == nullptr) return;
  const auth::PrincipalPtr client =
      session.asks_about_topics ? session.principal : RecoverAskingClient(session);
  if (client == nullptr || !Concerns(order, *client)) return;
  session.principal = client;
  session.asks_about_topics = true;
  client->answers->KeepOnly(permissions_.StandingQuestionsOf(session));
  client->answers->Outdate();
  if (!session.connected()) return AskAboutDelayedWill(session);
  ++*order.connections;
  RenewStanding(session);
}

bool TopicQuestions::WalkSome() {
  Walk& walk = walks_.front();
  for (size_t left = kRecheckSlice; !walk.held_wills.empty(); walk.held_wills.pop_back()) {
    if (left-- == 0) return true;
    AskAboutHeldWill(std::move(walk.held_wills.back()));
  }
  const size_t end = std::min<size_t>(sessions_.slots(), walk.next + kRecheckSlice);
  for (; walk.next < end; ++walk.next) {
    if (session::Session* const session = sessions_.At(walk.next))
      RecheckSession(walk.whom, *session);
  }
  if (end == sessions_.slots()) walks_.pop_front();
  return !walks_.empty();
}

}  // namespace skein::shard::clients

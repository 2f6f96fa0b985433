#include "broker/shard/clients/topic_questions.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "broker/mqtt/codec.h"
#include "broker/routing/topic.h"
#include "broker/shard/clients/auto_filters.h"

namespace skein::shard::clients {

using auth::TopicAnswers;
using auth::TopicQuestion;

// --- what a packet needs. A flaw in it is left to its handler. ---

void TopicQuestions::AddQuestion(TopicQuestion question) {
  // A back end's topic may exceed the limit by a tenant's prefix.
  const size_t longest = size_t{env_.limits.max_topic_bytes} + UINT8_MAX;
  if (!question.topic.empty() && question.topic.size() + question.group.size() <= longest)
    questions_.push_back(std::move(question));
}

bool TopicQuestions::PrepareConnect(Connection& connection, const mqtt::Connect& connect,
                                    auth::Grant* grant) {
  if (grant->answers == nullptr) grant->answers = std::make_shared<TopicAnswers>();
  questions_.clear();
  const session::Session* const session = sessions_.Find(grant->client_id);
  if (session != nullptr && !connect.clean_start)
    questions_ = permissions_.StandingQuestionsOf(*session);
  if (connect.will.has_value())
    AddQuestion({TopicQuestion::Action::kPublish, std::string(connect.will->topic)});
  for (const AutoFilter& each : AutoFiltersOf(env_.options.auto_subscribe, *grant)) {
    if (each.flaw.empty()) AddQuestion(QuestionAboutFilter(each.filter, /*prefix_bytes=*/0));
  }
  return Require(connection, *permissions_.MakePrincipal(connection, grant->client_id, *grant));
}

bool TopicQuestions::Prepare(Connection& connection, const mqtt::Frame& frame) {
  questions_.clear();
  if (frame.type == mqtt::PacketType::kPublish) AddPublish(connection, frame);
  if (frame.type == mqtt::PacketType::kSubscribe && connection.open())
    AddSubscribe(connection, frame);
  if (questions_.empty()) return true;
  const session::Session& session = sessions_[connection.session];
  TopicAnswers& answers = *session.principal->answers;
  if (answers.IsFull()) answers.KeepOnly(permissions_.StandingQuestionsOf(session));
  return Require(connection, *session.principal);
}

void TopicQuestions::AddPublish(const Connection& connection, const mqtt::Frame& frame) {
  mqtt::Publish publish;
  if (mqtt::DecodePublish(frame, connection.version, &publish)) return;
  if (!connection.open() && publish.qos != Qos::kAtMostOnce) return;  // it is skipped
  const size_t alias = publish.properties.topic_alias;
  if (publish.topic.empty() && connection.aliases != nullptr && alias > 0 &&
      alias <= connection.aliases->inbound.size())
    publish.topic = connection.aliases->inbound[alias - 1];
  AddQuestion({TopicQuestion::Action::kPublish, std::string(publish.topic)});
}

void TopicQuestions::AddSubscribe(const Connection& connection, const mqtt::Frame& frame) {
  mqtt::Subscribe packet;
  if (mqtt::DecodeSubscribe(frame, connection.version, &packet, MostFilters(env_.limits))) return;
  for (const mqtt::SubscribeEntry& entry : packet.entries) {
    const std::string filter =
        subscribes_.FilterMeantBy(sessions_[connection.session], entry.filter)
            .value_or(std::string(entry.filter));
    if (routing::ValidateTopicFilter(filter, UINT32_MAX) == routing::FilterError::kOk)
      AddQuestion(QuestionAboutFilter(filter, connection.prefix_bytes));
  }
}

// --- questions and replies ---

bool TopicQuestions::Require(Connection& connection, const auth::Principal& client) {
  connection.awaits_answers = !client.answers->Require(questions_, env_.now);
  Send(connection, client);
  return !connection.awaits_answers;
}

void TopicQuestions::Send(const Connection& connection, const auth::Principal& client) {
  while (const std::optional<TopicQuestion> question = client.answers->NextQuestion()) {
    const auto done = [deliver = env_.ports.topic_reply, slot = connection.slot,
                       generation = connection.generation, question](auth::TopicReply reply) {
      deliver({slot, generation, *question, reply});
    };
    if (const auto authority = env_.ports.authenticator->AuthorityOf(client.proof)) {
      authority->Ask(client, *question, done);
    } else {
      done({});
    }
  }
}

void TopicQuestions::OnReply(const AnsweredTopic& answered) {
  Connection* const connection = connections_.Find(answered.slot, answered.generation);
  if (connection == nullptr || !connection->heard()) return;
  session::Session* const session =
      connection->session == kNoSession ? nullptr : &sessions_[connection->session];
  const auth::Grant* const login = session == nullptr ? &connection->auth->login->grant : nullptr;
  const auth::PrincipalPtr client =
      session != nullptr ? session->principal
                         : permissions_.MakePrincipal(*connection, login->client_id, *login);
  const auto outcome = client->answers->OnReply(answered.question, answered.reply, env_.now);
  if (outcome == TopicAnswers::Outcome::kFailed) {
    constexpr auto kReason = mqtt::ReasonCode::kServerBusy;
    constexpr auto kWhy = "the authenticator's acl_url has not answered about a topic";
    if (session != nullptr) return lifecycle_.Close(*connection, kReason, kWhy);
    return lifecycle_.RefuseConnect(*connection, kReason, kWhy, client->client_id,
                                    client->user_name);
  }
  connection->awaits_answers = client->answers->waiting();
  connections_.MarkDirty(*connection);
  Send(*connection, *client);
  if (answered.question.action == TopicQuestion::Action::kPublish) {
    connection->allowed_publish.reset();
  } else if (outcome == TopicAnswers::Outcome::kChanged && session != nullptr) {
    access_.Judge(*session);
    deliverer_.Pump(*session);
  }
}

// --- renewals ---

void TopicQuestions::OnDelivery(const session::Session& session) {
  if (session.connected() && session.principal->answers->AreFiltersDue(env_.now))
    RenewStanding(session);
}

void TopicQuestions::RenewStanding(const session::Session& session) {
  session.principal->answers->RenewStanding(permissions_.StandingQuestionsOf(session), env_.now);
  Send(connections_[session.connection], *session.principal);
}

void TopicQuestions::Recheck(auth::TopicRecheck order) {
  walks_.push_back({std::move(order)});
}

bool TopicQuestions::WalkSome() {
  Walk& walk = walks_.front();
  const auto& [proof, user, visited] = walk.whom;
  const size_t end = std::min<size_t>(connections_.slots(), walk.next + kRecheckSlice);
  for (; walk.next < end; ++walk.next) {
    const Connection& connection = connections_[walk.next];
    if (!connection.open() || !connection.asks_about_topics) continue;
    const session::Session& session = sessions_[connection.session];
    const auth::Principal& client = *session.principal;
    if (proof != 0 && proof != client.proof && auth::WithTenantIgnored(proof) != client.proof)
      continue;
    if (!user.empty() && user != client.user_name && user != client.own_user_name()) continue;
    ++*visited;
    client.answers->KeepOnly(permissions_.StandingQuestionsOf(session));
    client.answers->Outdate();
    RenewStanding(session);
  }
  if (end == connections_.slots()) walks_.pop_front();
  return !walks_.empty();
}

}  // namespace skein::shard::clients

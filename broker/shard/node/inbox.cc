#include "broker/shard/node/inbox.h"

#include <utility>

namespace skein::shard {

void Inbox::AddPeerEvent(PeerEvent event) {
  peer_backlog_.fetch_add(BytesOf(event), std::memory_order_relaxed);
  Put([&](Contents* contents) { contents->peer_events.push_back(std::move(event)); });
}

void Inbox::AddAuthAnswer(AuthAnswer answer) {
  Put([&](Contents* contents) { contents->auth_answers.push_back(std::move(answer)); });
}

void Inbox::AddTopicReply(AnsweredTopic reply) {
  Put([&](Contents* contents) { contents->topic_replies.push_back(std::move(reply)); });
}

void Inbox::AddTopicRecheck(const auth::TopicRecheck& order) {
  Put([&](Contents* contents) { contents->topic_rechecks.push_back(order); });
}

void Inbox::AddConnector(net::Fd fd) {
  Put([&](Contents* contents) { contents->connectors.push_back(std::move(fd)); });
}

void Inbox::SetOwnMessages(std::vector<OwnMessage> messages) {
  Put([&](Contents* contents) { contents->own_messages = std::move(messages); });
}

void Inbox::SetRules(std::shared_ptr<const auth::AccessRules> rules) {
  Put([&](Contents* contents) {
    contents->rules = std::move(rules);
    rules_waiting_.store(true);
  });
}

void Inbox::NoteUsersChanged() {
  Put([](Contents* contents) { contents->users_changed = true; });
}

void Inbox::SetDefinitions(std::shared_ptr<const Definitions> definitions) {
  definitions_waiting_.store(true);
  Put([&](Contents* contents) { contents->definitions = std::move(definitions); });
}

void Inbox::OnDefinitionsApplied() {
  definitions_waiting_.store(false);
  definitions_waiting_.notify_all();
}

Inbox::Contents Inbox::Take(bool peer_events) {
  MutexLock lock(mutex_);
  Contents taken = std::exchange(contents_, {});
  if (!peer_events) std::swap(taken.peer_events, contents_.peer_events);
  waiting_.store(!contents_.peer_events.empty(), std::memory_order_relaxed);
  return taken;
}

void Inbox::OnRulesApplied() {
  {
    MutexLock lock(mutex_);
    if (contents_.rules.has_value()) return;  // newer ones have come meanwhile
    rules_waiting_.store(false);
  }
  rules_waiting_.notify_all();
}

}  // namespace skein::shard

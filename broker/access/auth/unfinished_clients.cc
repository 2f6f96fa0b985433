#include "broker/access/auth/unfinished_clients.h"

#include <algorithm>
#include <utility>

#include "broker/access/auth/topic_answers.h"

namespace skein::auth {

PrincipalPtr UnfinishedClients::Extract(const std::string& client_id) {
  if (auto newer = newer_.extract(client_id)) {
    newer_bytes_ -= newer.mapped().bytes;
    return std::move(newer.mapped().client);
  }
  auto older = older_.extract(client_id);
  return older ? std::move(older.mapped().client) : nullptr;
}

PrincipalPtr UnfinishedClients::Add(PrincipalPtr client, TimeMs now, uint64_t most_bytes) {
  const uint64_t generation_bytes = std::min<uint64_t>(kGenerationBytes, most_bytes / 2);
  if (now - newer_since_ >= 2 * kGenerationMs) newer_.clear();
  if (now - newer_since_ >= kGenerationMs || newer_bytes_ > generation_bytes) {
    older_ = std::exchange(newer_, {});
    newer_bytes_ = 0;
    newer_since_ = now;
  }
  PrincipalPtr earlier = Extract(client->client_id);
  const bool inherits =
      earlier != nullptr && earlier->answers != client->answers &&
      earlier->user_name == client->user_name && earlier->account.id == client->account.id &&
      earlier->account.password == client->account.password && earlier->proof == client->proof &&
      earlier->address == client->address && earlier->listener == client->listener;
  const size_t bytes = sizeof(Principal) + sizeof(TopicAnswers) + (2 * client->client_id.size()) +
                       client->answers->bytes() + (inherits ? earlier->answers->bytes() : 0);
  newer_bytes_ += bytes;
  Entry& entry = newer_[client->client_id];
  entry = {std::move(client), bytes};
  return inherits ? earlier : nullptr;
}

void UnfinishedClients::Remove(const Principal& client) {
  for (const Entries* const entries : {&newer_, &older_}) {
    const auto found = entries->find(client.client_id);
    if (found != entries->end() && found->second.client->answers == client.answers)
      Extract(client.client_id);
  }
}

void UnfinishedClients::RemoveIf(const std::function<bool(const Principal&)>& matches) {
  absl::erase_if(older_, [&](const auto& each) { return matches(*each.second.client); });
  absl::erase_if(newer_, [&](const auto& each) {
    if (!matches(*each.second.client)) return false;
    newer_bytes_ -= each.second.bytes;
    return true;
  });
}

}  // namespace skein::auth

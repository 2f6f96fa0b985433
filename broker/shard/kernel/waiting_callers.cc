#include "broker/shard/kernel/waiting_callers.h"

#include "absl/hash/hash.h"
#include "broker/base/absl_view.h"

namespace skein::shard {
namespace {

size_t HashOfAwaited(std::string_view value) {
  return absl::Hash<absl::string_view>()(AsAbsl(value));
}

}  // namespace

void WaitingCallers::Add(ConnectionSlot caller, std::string_view filter,
                         std::span<const ReplyKey> keys) {
  for (const ReplyKey& key : keys) {
    Wait wait{std::string(filter), {key.kind, std::string(key.field)}, HashOfAwaited(key.value)};
    if (by_filter_[wait.filter][wait.field].emplace(wait.hash, caller).second)
      by_caller_[caller].push_back(std::move(wait));
  }
}

void WaitingCallers::Forget(ConnectionSlot caller) {
  const auto waits = by_caller_.extract(caller);
  if (!waits) return;
  for (const Wait& wait : waits.mapped()) {
    auto& fields = by_filter_.at(wait.filter);
    std::set<Waiter>& waiters = fields.at(wait.field);
    waiters.erase({wait.hash, caller});
    if (waiters.empty()) fields.erase(wait.field);
    if (fields.empty()) by_filter_.erase(wait.filter);
  }
}

void WaitingCallers::Find(std::string_view filter, const mqtt::MessagePtr& message,
                          const rules::Formats& formats, std::vector<ConnectionSlot>* callers) {
  const auto fields = by_filter_.find(AsAbsl(filter));
  if (fields == by_filter_.end()) return;
  // value: nothing stands for all.
  const auto add = [callers](const std::set<Waiter>& waiters,
                             std::optional<std::string_view> value) {
    const size_t hash = value ? HashOfAwaited(*value) : 0;
    for (auto each = waiters.lower_bound({hash, 0});
         each != waiters.end() && (!value || each->first == hash); ++each)
      callers->push_back(each->second);
  };
  WithParsed(message, [&](ParsedMessage* parsed) {
    if (!parsed->correlation.empty()) {
      const auto waiters = fields->second.find({ReplyKey::Kind::kCorrelation, {}});
      if (waiters != fields->second.end()) add(waiters->second, parsed->correlation);
      return;
    }
    const rules::TopicFormat format{formats, std::string(message->topic())};
    for (const auto& [field, waiters] : fields->second) {
      if (field.first == ReplyKey::Kind::kCorrelation) continue;
      if (field.first == ReplyKey::Kind::kAny || parsed->members.too_large()) {
        add(waiters, std::nullopt);
      } else {
        add(waiters, parsed->members.TextOf(field.second, format));
      }
    }
    steps_ += fields->second.size();
  });
}

void WaitingCallers::WithParsed(const mqtt::MessagePtr& message,
                                absl::FunctionRef<void(ParsedMessage*)> use) {
  constexpr size_t kJsonBytesAStep = 8;
  if (!last_ || last_->message.get() != message.get()) last_.emplace(message);
  const size_t before = last_->members.parsed_bytes();
  use(&*last_);
  steps_ += (last_->members.parsed_bytes() - before) / kJsonBytesAStep;
}

}  // namespace skein::shard

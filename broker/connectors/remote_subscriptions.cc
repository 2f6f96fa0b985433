#include "broker/connectors/remote_subscriptions.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::connectors {

void RemoteSubscriptions::Subscribe(const mqtt::SubscribeEntry& entry, TimeMs now) {
  now_ = now;
  Filter& filter = filters_.try_emplace(entry.filter, Filter{AnswerDeadline(&remote_, timeout_ms_)})
                       .first->second;
  filter.entry = entry;
  if (filter.state == State::kPostponed) return;
  if (filter.losses < kMostLosses) return Ask(&filter);
  Postpone(&filter, "ends the connection; the remote broker may not allow it");
  filter.retry_at = now + kRiskyRetryMs;
}

void RemoteSubscriptions::Ask(Filter* filter) {
  if (filter->state == State::kAsked) remote_.Forget(filter->packet_id);
  mqtt::SubscribeEntry entry = filter->entry;
  entry.qos = std::min(entry.qos, remote_.terms().maximum_qos);
  filter->state = State::kAsked;
  filter->confirmed = false;
  filter->request = ++requests_;
  filter->packet_id = remote_.Subscribe(
      entry, 0, [this, filter](mqtt::ReasonCode reason) { OnAnswer(filter, reason); });
}

void RemoteSubscriptions::OnAnswer(Filter* filter, mqtt::ReasonCode reason) {
  filter->losses = 0;
  if (mqtt::IsError(reason))
    return Postpone(filter, "is refused: " + std::string(mqtt::ReasonCodeName(reason)));
  filter->state = State::kIdle;
  filter->confirmed = true;
  filter->failure.clear();
  const Qos granted = std::min(static_cast<Qos>(reason), filter->entry.qos);
  if (std::exchange(filter->granted, granted) == granted || granted == filter->entry.qos) return;
  notices_.push_back(
      {Notice::Kind::kQosLowered,
       absl::StrCat("the remote broker grants only QoS ", static_cast<int>(granted), " for ",
                    std::string(filter->entry.filter), "; write that QoS into `topics`")});
}

void RemoteSubscriptions::Postpone(Filter* filter, std::string failure) {
  filter->state = State::kPostponed;
  filter->retry_at = now_ + kRetryMs;
  filter->failure = std::move(failure);
}

void RemoteSubscriptions::Run(TimeMs now) {
  now_ = now;
  for (auto& [text, filter] : filters_) {
    if (filter.state == State::kPostponed && now >= filter.retry_at) Ask(&filter);
    if (filter.state != State::kAsked || !filter.deadline.Passed(filter.request, now)) continue;
    remote_.Forget(filter.packet_id);
    filter.losses = 0;
    Postpone(&filter, filter.entry.qos == Qos::kExactlyOnce
                          ? "gets no SUBACK; some brokers do not answer QoS 2, so try QoS 1"
                          : "gets no SUBACK");
  }
}

void RemoteSubscriptions::OnConnectionLost() {
  Filter* first = nullptr;
  for (auto& [text, filter] : filters_) {
    if (std::exchange(filter.state, State::kIdle) != State::kAsked) continue;
    if (first == nullptr || filter.request < first->request) first = &filter;
  }
  if (first != nullptr) first->losses = std::min(first->losses + 1, kMostLosses);
}

bool RemoteSubscriptions::settled() const {
  return std::none_of(filters_.begin(), filters_.end(), [](const auto& each) {
    return each.second.state == State::kAsked && each.second.failure.empty();
  });
}

bool RemoteSubscriptions::MayLack(std::string_view text) const {
  const auto found = filters_.find(text);
  return found != filters_.end() && !found->second.confirmed;
}

Result RemoteSubscriptions::trouble() const {
  for (const auto& [text, filter] : filters_) {
    if (filter.failure.empty()) continue;
    return {Verdict::kBadTarget, absl::StrCat("the subscription to ", std::string(text), " ",
                                              filter.failure, " (other topics are carried)")};
  }
  return {};
}

}  // namespace skein::connectors

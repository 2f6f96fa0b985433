// What a trace says of a message that is held, forwarded or taken from another shard.
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/forwarding/forwarder.h"

namespace skein::shard {

void Forwarder::TraceHeld(const mqtt::Message& message) {
  trace::Detail detail;
  detail.why = "a partition with subscribers moves, or its node cannot be reached";
  detail.qos = message.qos();
  tracing_.Message(env_.now, trace::Step::kHeld, message, detail);
}

void Forwarder::TraceForward(const Part& part, const mqtt::Message& message) {
  if (part.to.node() == cluster_.self().node()) return;
  std::string why = absl::StrCat("to shard ", part.to.shard());
  for (const std::string& group : part.groups)
    absl::StrAppend(&why, ", for ", group);
  trace::Detail detail;
  detail.why = why;
  detail.qos = message.qos();
  detail.nodes = {part.to.node()};
  tracing_.Message(env_.now, trace::Step::kForwarded, message, detail);
}

void Forwarder::TraceTaken(ShardAddress from, const ForwardedPublish& mail) {
  size_t here = 0;
  for (const auto* list : fanout_.matches().plain)
    here += list->size();
  std::string why = absl::StrCat("by shard ", env_.options.id, " from shard ", from.shard(), "; ");
  if (!mail.scope.all && !mail.scope.transient && mail.scope.partitions.empty()) {
    absl::StrAppend(&why, "only for shared groups");
  } else {
    absl::StrAppend(&why, here, " subscriptions match");
  }
  if (mail.dedup.repeated) why += "; it may have been sent before";
  trace::Detail detail;
  detail.why = why;
  detail.qos = mail.message->qos();
  detail.retain = mail.message->retain();
  if (from.node() != cluster_.self().node()) detail.nodes = {from.node()};
  tracing_.Message(env_.now, trace::Step::kTaken, *mail.message, detail);
}

}  // namespace skein::shard

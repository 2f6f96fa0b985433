#include "broker/shard/streams/streams.h"

#include <algorithm>

#include "broker/routing/topic.h"
#include "broker/shard/streams/sources.h"

namespace skein::shard::streams {

void Streams::Wake() {
  used_ = true;
  tick_at_ = env_.now;
}

void Streams::OnRedefined(const Definitions& before) {
  if (before.streams == env_.options.streams) return;
  keeper_.OnStreamsChanged();
  readers_.OnRedefined();
  Wake();
}

void Streams::OnRestored(session::Session* session) {
  Wake();
  if (session->of_stream) return keeper_.Add(session);
  if (!session->of_client()) readers_.Resume(*session);
}

[[gnu::noinline]] bool Streams::Run() {
  if (env_.now < tick_at_) {
    keeper_.Run();
  } else {
    tick_at_ = env_.now + kTickMs;
    may_read_ = true;
    keeper_.Tick();
    server_.Tick();
    readers_.Tick();
  }
  readers_.BeginTurn();
  return Advance();
}

// At the end of a turn, more may be durable, and the clients' output has been written.
[[gnu::noinline]] bool Streams::Advance() {
  may_read_ |= keeper_.OnDurable(journal_.durable());
  const bool read = std::exchange(may_read_, false) && server_.Run();
  return readers_.Run() || read;
}

absl::Status Streams::SetReplay(const std::string& target, session::StreamReader replay) {
  session::StreamSource& source = replay.sources.front();
  const DeclaredStream* const stream = FindStream(env_.options.streams, source.stream);
  session::Session* const session = sessions_.Find(target);
  if (session != nullptr && !cluster_.Serves(session->key))
    return absl::UnavailableError("the target is moving");
  replay.key = "$replay/" + source.stream;
  if (!replay.replay) {
    if (session == nullptr || !readers_.Remove(*session, replay.key))
      return absl::NotFoundError("no replay of this stream into this target is under way");
    journal_.Record(*session, session::Unsubscribed{replay.key}, nullptr);
    return absl::OkStatus();
  }
  if (stream == nullptr) return absl::NotFoundError("there is no such stream");
  if (session == nullptr || !session->recorded() || session->subscriptions.empty())
    return absl::NotFoundError("there is no such connector or queue, or it takes no messages");
  if (session->rule != nullptr && session->rule->republishes) {
    return absl::FailedPreconditionError(
        "this rule publishes its results, so a replay would fire other rules and alarms again");
  }
  const auto takes_some = [&](const auto& each) {
    const std::string_view taken =
        routing::ParseFilter(subscriptions_.text(each.first)).topic_filter;
    return (replay.filter.empty() || routing::FiltersOverlap(replay.filter, taken)) &&
           EverKeptSome(*stream, taken);
  };
  if (std::ranges::none_of(session->subscriptions, takes_some))
    return absl::FailedPreconditionError("the target's `from` matches none of these topics");
  const session::StreamReader* const earlier = Readers::Find(*session, replay.key);
  if (earlier != nullptr && !earlier->has_ended())
    return absl::FailedPreconditionError("a replay of this stream into this target is under way");
  readers_.Remove(*session, replay.key);
  source.BeginAt(replay.replay->since, env_.now);
  Gate unused;
  readers_.Add(*session, std::move(replay), &unused);
  return absl::OkStatus();
}

std::vector<Figures> Streams::figures() const {
  std::vector<Figures> all;
  for (const auto& [name, stream] : streams_) {
    if (!stream.served()) continue;
    const DeclaredStream* const declared = FindStream(env_.options.streams, name);
    const session::StoredQueue& stored = stream.session.stored;
    all.push_back({name, stored.messages - stream.erased, stored.bytes,
                   declared ? declared->max_bytes : 0,
                   stream.marks.size() > 1 ? stream.marks[1].lowest : stream.session.notes().lowest,
                   stream.pullers.size(), 0, stream.readers_passed});
    for (const auto& [key, puller] : stream.pullers)
      all.back().lag = std::max(all.back().lag, stream.LagOf(puller));
  }
  return all;
}

void Streams::CheckInvariants() const {
  for (const auto& [name, stream] : streams_) {
    const session::Session& session = stream.session;
    SKEIN_CHECK(stream.marks.front().sequence == stream.oldest() &&
                stream.oldest() + session.stored.messages == session.last_sequence() + 1 &&
                stream.closed_bytes <= session.stored.bytes &&
                stream.erased <= session.stored.messages)
        << "the marks of stream " << name << " contradict its queue";
  }
}

}  // namespace skein::shard::streams

#include "broker/connectors/io/connector.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/connectors/backoff.h"
#include "broker/connectors/io/stream.h"
#include "broker/connectors/io/workers.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {
namespace {

constexpr int kAwaitBrokerMs = 10;
constexpr TimeMs kLookEveryMs = 500;
constexpr TimeMs kLogEveryMs = 1'000;
constexpr TimeMs kWarnEveryMs = 3'600'000;
constexpr TimeMs kLogNoticeEveryMs = 10'000;  // of one kind

State StateOf(const Worker::Standing& standing) {
  if (standing.trouble.ok()) return standing.starting ? State::kStarting : State::kRunning;
  return standing.trouble.verdict == Verdict::kBadTarget ? State::kFailing : State::kRetrying;
}

Status FirstStatus(const Spec& spec, std::string target, TimeMs now) {
  Status status{spec.name, spec.type, std::move(target), State::kElsewhere, now};
  status.topics = spec.from.empty() ? spec.topics : spec.from;
  status.sql = spec.sql;
  status.table = spec.table;
  status.select = spec.select;
  status.publish_to = spec.publish_to;
  status.queue_qos0 = spec.queue_qos0;
  status.delay_ms = spec.delay_ms;
  return status;
}

bool IsSubscribed(const Worker& worker, const SessionFacts& queue) {
  return std::ranges::all_of(worker.Subscriptions(), [&](const mqtt::SubscribeEntry& entry) {
    return std::find(queue.filters.begin(), queue.filters.end(), entry.filter) !=
           queue.filters.end();
  });
}

}  // namespace

// What lasts as long as one pair of connections to the broker.
class Connector::Life {
 public:
  Life(Connector* owner, net::Fd queue, net::Fd dead)
      : limits(owner->host_.limits()),
        local(owner->spec_, limits, &owner->tally_),
        worker(MakeWorker(owner->spec_, &local, owner->loop_.get(), &owner->sent_rows_,
                          std::bind_front(&Host::CheckTenant, &owner->host_))),
        owner_(*owner),
        queue_(owner->loop_.get(), std::move(queue)),
        dead_(owner->loop_.get(), std::move(dead)) {
    local.dead_letters().set_is_erased(std::bind_front(&Host::IsErased, &owner->host_));
    local.tenants().tenant_of = std::bind_front(&Host::TenantOf, &owner->host_);
    local.replay_guard().set_find(std::bind_front(&Host::FindRetained, &owner->host_));
  }
  ~Life() {
    const uint64_t lost = worker->CountHeldQos0();
    if (lost == 0) return;
    owner_.tally_.Add(Outcome::kDropped, lost);
    owner_.log_.Log(LogLevel::kWarn, "connector.qos0_discarded",
                    {{"connector", owner_.spec_.name}, {"messages", lost}});
  }

  // True: there is more to do at once.
  bool Turn(TimeMs now, bool sending) {
    bool more = dead_.Read(&local.dead(), now);
    local.dead_letters().FinishDropped();
    more |= queue_.Read(&local.queue(), now);
    if (!local.failure().ok()) {
      // What the broker took before it refused a message must not come again.
      if (local.queue().connected()) queue_.Write(&local.queue());
      return false;
    }
    begun_ |= local.settled();
    if (local.queue().output().size() + local.dead().output().size() >= Client::kFullOutput)
      Write();
    local.formats() = owner_.host_.formats();  // after the read: no message is newer than they are
    more |= begun_ && worker->Run(now, sending && !paused());
    return more || local.dead_letters().has_dropped();
  }
  void Write() {
    dead_.Write(&local.dead());
    queue_.Write(&local.queue());
  }
  bool begun() const { return begun_; }
  bool paused() const { return local.notes().contains(std::string(session::kPausedNote)); }

  const Limits limits;
  LocalSessions local;
  const std::unique_ptr<Worker> worker;
  std::shared_ptr<Pending> order;  // carried out, and not yet durable

 private:
  Connector& owner_;
  Stream queue_;
  Stream dead_;
  bool begun_ = false;
};

Connector::Connector(Spec spec, std::string target, Host* host, Logger* log,
                     std::unique_ptr<net::EventLoop> loop, std::shared_ptr<void> hold)
    : spec_(std::move(spec)),
      host_(*host),
      log_(*log),
      loop_(std::move(loop)),
      hold_(std::move(hold)),
      status_(FirstStatus(spec_, std::move(target), host->Now())),
      thread_([this] { Run(); }) {}

void Connector::Stop(bool removed) {
  removed_ = removed;
  stop_by_ = host_.Now() + kStopMs;
  loop_->Wake();
}

void Connector::Run() {
  while (stop_by_ == kNever && !host_.serving())
    loop_->Wait(kAwaitBrokerMs);
  for (Backoff backoff; stop_by_ == kNever; loop_->Wait(kTickMs)) {
    const std::optional<ConnectorFacts> facts = host_.Look(spec_.name);
    Post(facts.value_or(ConnectorFacts()));
    if (!facts) {
      backoff.Reset();
      Post(State::kElsewhere, {});
    } else if (const TimeMs began = host_.Now(); backoff.Over(began) || PendingOrder()) {
      Worker::Standing standing{Serve(*facts)};
      PostSubscribed(false);
      if (host_.Now() - began > Backoff::kLongestMs) backoff.Reset();
      backoff.Fail(host_.Now());
      standing.trouble.why.insert(0, "this broker: ");
      if (!standing.trouble.ok() && host_.Look(spec_.name)) Post(StateOf(standing), standing);
    }
    hold_.reset();
  }
  hold_.reset();
}

Result Connector::Serve(const ConnectorFacts& facts) {
  absl::StatusOr<net::Fd> queue = host_.Attach(spec_.name);
  absl::StatusOr<net::Fd> dead = queue.ok() ? host_.Attach(spec_.name) : queue.status();
  if (!dead.ok()) return {Verdict::kLater, std::string(dead.status().message())};
  Life life(this, *std::move(queue), *std::move(dead));
  life.local.Open(life.worker.get(), facts, host_.Now());
  if (refused_) life.local.set_receives_from(host_.Now() + Backoff::kLongestMs);
  const TimeMs hold_until =
      IsSubscribed(*life.worker, facts.queue) ? 0 : host_.Now() + kLongestHoldMs;
  bool leaving = false;
  for (TimeMs post_at = 0, look_at = 0;;) {
    const TimeMs now = host_.Now();
    const TimeMs stop_by = stop_by_;
    // A result that the broker refuses would end the connection before the order is durable.
    const bool order_first = spec_.type == Type::kRepublish && PendingOrder();
    const bool more = life.Turn(now, stop_by == kNever && !order_first);
    if (life.begun() || now >= hold_until) hold_.reset();
    refused_ = life.local.refused();
    for (const Notice& notice : std::exchange(life.local.notices(), {}))
      Post(notice);
    if (!life.local.failure().ok()) return life.local.failure();
    if (leaving && (life.local.settled() || now >= stop_by + kStopMs)) return {};
    if (stop_by != kNever && !leaving &&
        (now >= stop_by || (!life.worker->Look(now).busy && !life.local.dead().publishing()))) {
      leaving = true;
      life.local.Leave(removed_);
    }
    if (life.begun()) FollowOrder(&life);
    life.Write();
    if (life.begun() && now >= post_at && stop_by == kNever) {
      post_at = now + kTickMs / 2;
      PostSubscribed(true);
      life.local.dead_letters().RemoveErased();
      life.Write();
      const Worker::Standing standing = life.worker->Look(now);
      Post(life.paused() ? State::kPaused : StateOf(standing), standing);
    }
    if (now >= look_at) {
      look_at = now + kLookEveryMs;
      host_.Report(spec_, life.local.dead_letters().TakeCounts(), life.local.TakeUnknownFields());
      if (const std::optional<ConnectorFacts> now_facts = host_.Look(spec_.name)) {
        life.local.OnQueueLength(now_facts->queue.messages, now);
        life.local.tenants().waiting = now_facts->queue.tenants;
        life.local.dead_letters().OnCount(now_facts->dead.messages);
        CountExpired(now_facts->queue.expired);
        Post(*now_facts);
      }
    }
    loop_->Wait(more ? 0 : kTickMs);
  }
}

// --- for operators ---

absl::StatusOr<uint64_t> Connector::Carry(Order order, std::optional<StoredLetter> letter) {
  // A connector that has just been started or moved here has not posted a state yet.
  if (status().state == State::kElsewhere && !host_.Look(spec_.name))
    return absl::NotFoundError("no node runs this connector now");
  const auto pending = std::make_shared<Pending>(Pending{order, std::move(letter)});
  auto answer = pending->promise.get_future();
  {
    MutexLock lock(mutex_);
    if (!pending_.expired()) return absl::UnavailableError("another order is under way; try again");
    pending_ = pending;
  }
  loop_->Wake();
  if (answer.wait_for(std::chrono::milliseconds(kOrderMs)) == std::future_status::ready)
    return answer.get();
  return absl::UnavailableError("the connector has not confirmed it; look at its state");
}

std::shared_ptr<Connector::Pending> Connector::PendingOrder() const {
  MutexLock lock(mutex_);
  return pending_.lock();
}

void Connector::FollowOrder(Life* life) {
  if (life->order == nullptr) {
    life->order = PendingOrder();
    if (life->order == nullptr) return;
    life->order->waits = false;  // an earlier life may have left it
    life->order->result = Execute(life->order->order, life);
  }
  if (life->order->waits || !life->local.settled()) return;
  {
    MutexLock lock(mutex_);
    pending_.reset();
  }
  life->order->promise.set_value(life->order->result);
  life->order.reset();
  loop_->Wake();  // the worker may send again
}

absl::StatusOr<uint64_t> Connector::Execute(Order order, Life* life) {
  if (order == Order::kPause || order == Order::kResume) {
    life->local.SetNote(std::string(session::kPausedNote), order == Order::kPause);
    return 0;
  }
  if (order == Order::kSkip) {
    const uint64_t before = tally_.Of(Outcome::kDead);
    if (life->worker->Skip()) return tally_.Of(Outcome::kDead) - before;
    return absl::FailedPreconditionError("no message waits to be retried now");
  }
  if (order == Order::kCopy) {
    if (life->worker->CopyRetained()) return 0;
    return absl::FailedPreconditionError(
        "only a bridge copies retained messages, and none with `retained_from: none`");
  }
  DeadLetters& letters = life->local.dead_letters();
  if (letters.busy())
    return absl::FailedPreconditionError("dead letters are being replayed or dropped");
  if (life->order->letter) {
    ExecuteForLetter(life);
    return 1;
  }
  const std::optional<ConnectorFacts> facts = host_.Look(spec_.name);
  if (!facts) return absl::UnavailableError("the connector moves; try again");
  if (order == Order::kReplay &&
      facts->queue.bytes + facts->dead.bytes > host_.limits().max_connector_queued_bytes)
    return absl::FailedPreconditionError("the connector's queue has no room for them");
  if (order == Order::kReplay && !facts->room_to_replay)
    return absl::FailedPreconditionError(
        "the connectors' quota has no room for them: let the queues shrink, or raise "
        "limits.max_total_connector_bytes");
  order == Order::kReplay ? letters.Replay(facts->dead.messages)
                          : letters.Drop(facts->dead.messages);
  return facts->dead.messages;
}

// The fence follows the letter's acknowledgement, so the order is done when the letter is gone.
void Connector::ExecuteForLetter(Life* life) {
  const StoredLetter& letter = *life->order->letter;
  DeadLetters& letters = life->local.dead_letters();
  const auto finish = [life] {
    life->order->waits = false;
    life->local.Fence();
  };
  life->order->waits = true;
  if (life->order->order == Order::kReplay)
    return letters.ReplayOne(letter.sequence, *letter.message, finish);
  letters.DropOne(letter.sequence);
  finish();
}

Status Connector::status() const {
  MutexLock lock(mutex_);
  return status_;
}

// The broker's count begins anew when it loads the queue.
void Connector::CountExpired(uint64_t in_queue) {
  const uint64_t counted = std::exchange(expired_in_queue_, in_queue);
  tally_.Add(Outcome::kExpired, in_queue < counted ? in_queue : in_queue - counted);
}

void Connector::Post(const ConnectorFacts& facts) {
  MutexLock lock(mutex_);
  status_.next_due_at = facts.queue.due_at;
  status_.queued_messages = facts.queue.messages;
  status_.queued_bytes = facts.queue.bytes;
  status_.dead_letters = facts.dead.messages;
}

void Connector::PostSubscribed(bool subscribed) {
  MutexLock lock(mutex_);
  status_.subscribed = subscribed;
}

void Connector::Post(const Notice& notice) {
  const TimeMs now = host_.Now();
  const auto kind = static_cast<size_t>(notice.kind);
  if (now >= log_notice_at_[kind]) {
    log_notice_at_[kind] = now + kLogNoticeEveryMs;
    log_.Log(LogLevel::kWarn, "connector.notice",
             {{"connector", spec_.name}, {"kind", kNoticeNames[kind]}, {"text", notice.text}});
  }
  MutexLock lock(mutex_);
  ++status_.notices[kind];
  status_.notice = notice.text;
  status_.notice_at = now;
}

void Connector::Post(State state, const Worker::Standing& standing) {
  const TimeMs now = host_.Now();
  const Result& trouble = standing.trouble;
  if (state != logged_ && state != State::kStarting && now >= log_at_) {
    logged_ = state;
    log_at_ = now + kLogEveryMs;
    const std::string event = "connector." + std::string(kStateNames[static_cast<size_t>(state)]);
    if (!trouble.ok()) {
      log_.Log(LogLevel::kWarn, event, {{"connector", spec_.name}, {"error", trouble.why}});
    } else if (state == State::kElsewhere) {
      log_.Log(LogLevel::kInfo, event,
               {{"connector", spec_.name},
                {"text", "moved to another node; `skeinmqctl connectors list` names it"}});
    } else {
      log_.Log(LogLevel::kInfo, event, {{"connector", spec_.name}});
    }
  }
  MutexLock lock(mutex_);
  if (std::exchange(status_.state, state) != state) status_.since = now;
  status_.tally = tally_;
  status_.untried = state == State::kRunning && standing.untried;
  // The worker of a paused rule is not given the messages.
  const TimeMs held_since = state == State::kPaused ? status_.next_due_at : kNever;
  status_.oldest_ms = now - std::min({now, standing.oldest, held_since});
  const std::string_view warning = WarningOf(status_);
  if (!warning.empty() && now >= warn_at_) {
    warn_at_ = now + kWarnEveryMs;
    log_.Log(LogLevel::kWarn, "connector.no_rows", {{"connector", spec_.name}, {"text", warning}});
  }
  if (trouble.ok()) return;
  status_.error = trouble.why;
  status_.error_at = now;
}

}  // namespace skein::connectors

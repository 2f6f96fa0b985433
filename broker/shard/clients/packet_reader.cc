#include "broker/shard/clients/packet_reader.h"

#include <algorithm>
#include <string>
#include <utility>

namespace skein::shard::clients {

using mqtt::PacketType;
using mqtt::ReasonCode;

namespace {

bool IsQos0Publish(std::string_view packet) {
  constexpr uint8_t kTypeAndQos = 0xF6;
  return (static_cast<uint8_t>(packet[0]) & kTypeAndQos) ==
         static_cast<uint8_t>(PacketType::kPublish) << 4;
}

}  // namespace

void PacketReader::Receive(Connection& connection, std::string_view bytes) {
  if (wills_.waits()) [[unlikely]]
    wills_.SendParked();
  if (!connection.heard()) return;
  connection.traffic.bytes_in += bytes.size();
  connection.last_activity = env_.now;
  if (connection.read_paused || !connection.partial.empty()) {
    Keep(connection, bytes);
    ProcessKept(connection);
  } else {
    const size_t done = Process(connection, bytes);
    if (connection.heard() && done < bytes.size()) Keep(connection, bytes.substr(done));
  }
  backlogs_.CountStranger(connection);
  // What moves on counts where it goes.
  if (connection.state != Connection::State::kMoved) env_.stats.bytes_in.Add(bytes.size());
}

void PacketReader::Keep(Connection& connection, std::string_view rest) {
  const bool begins = connection.partial.empty();
  connection.partial.append(rest);
  if (begins) backlogs_.AwaitRest(connection);
}

void PacketReader::ProcessKept(Connection& connection) {
  if (connection.read_paused || connection.partial.size() < connection.partial_size) return;
  // Moved out while it is handled, since a handler may end the connection.
  std::string kept = std::exchange(connection.partial, {});
  const size_t done = Process(connection, kept);
  if (!connection.heard() || done == kept.size()) return;
  if (done > 0) {
    connection.partial.assign(kept, done);
    backlogs_.AwaitRest(connection);
  } else {
    connection.partial = std::move(kept);
  }
}

size_t PacketReader::Process(Connection& connection, std::string_view bytes) {
  size_t done = 0;
  connection.partial_size = 0;
  // Few bytes can make much work: then the others are served first.
  const uint64_t enough = env_.steps + env_.limits.max_match_steps;
  // A dead letter is larger than its message.
  const uint32_t largest =
      connection.internal ? mqtt::kMaxPacketBytes : env_.limits.max_packet_size;
  while (done < bytes.size()) {
    if (env_.steps >= enough || MustPause(connection)) {
      Pause(connection);
      break;
    }
    const std::string_view rest = bytes.substr(done);
    const bool stranger = connection.state == Connection::State::kAwaitConnect ||
                          connection.state == Connection::State::kAuthenticating;
    const mqtt::FrameResult next =
        mqtt::NextFrame(rest, stranger ? std::min(env_.limits.max_connect_bytes, largest) : largest,
                        connection.version);
    if (next.status == mqtt::FrameStatus::kNeedMore) {
      connection.partial_size = static_cast<uint32_t>(next.needed);
      break;
    }
    if (next.status == mqtt::FrameStatus::kError) {
      RefuseFrame(connection, next.error, next.needed, stranger);
      break;
    }
    mail_.slow_node = kNoNode;
    if (!rates_.MayApply(connection) && !connection.asks_about_topics) [[likely]] {
      HandleFrame(connection, next.frame, rest);
    } else if (!HandleOrWait(connection, next.frame, rest)) {
      Pause(connection);
      break;
    }
    connection.slow_node = mail_.slow_node;
    const bool heard = connection.heard();
    // What moves on counts where it goes.
    if (heard || connection.state != Connection::State::kMoved)
      env_.stats.packets_in.Add(static_cast<uint8_t>(rest[0]));
    if (!heard) break;
    done += next.frame.size;
  }
  return done;
}

void PacketReader::RefuseFrame(Connection& connection, mqtt::Error error, size_t size,
                               bool stranger) {
  if (error.code != ReasonCode::kPacketTooLarge) return lifecycle_.Close(connection, error);
  env_.stats.Hit(stranger ? LimitHit::kMaxConnectBytes : LimitHit::kMaxPacketSize);
  const Limits& limits = env_.limits;
  const bool connect = stranger && limits.max_connect_bytes < limits.max_packet_size;
  const std::string rule =
      std::string(error.rule) + ": " + std::to_string(size) + " bytes; " +
      (connect ? "limits.max_connect_bytes is " : "limits.max_packet_size is ") +
      std::to_string(connect ? limits.max_connect_bytes : limits.max_packet_size);
  lifecycle_.Close(connection, mqtt::Error{error.code, rule.c_str()});
}

[[gnu::noinline]] bool PacketReader::HandleOrWait(Connection& connection, const mqtt::Frame& frame,
                                                  std::string_view bytes) {
  if (connection.asks_about_topics && !questions_.Prepare(connection, frame, bytes)) return false;
  using Verdict = RateLimiter::Verdict;
  const Verdict verdict = frame.type == PacketType::kPublish && rates_.MayApply(connection)
                              ? rates_.Admit(connection, frame)
                              : Verdict::kGo;
  if (verdict == Verdict::kWait) return false;
  HandleFrame(connection, frame, bytes);
  if (verdict == Verdict::kTooFast && connection.heard()) {
    lifecycle_.Close(connection, EndCause::kPublishRate);
  }
  return true;
}

[[gnu::always_inline]] inline void PacketReader::HandleFrame(Connection& connection,
                                                             const mqtt::Frame& frame,
                                                             std::string_view bytes) {
  switch (connection.state) {
    case Connection::State::kAwaitConnect:
      return connect_handler_.OnFirstPacket(connection, frame, bytes);
    case Connection::State::kAuthenticating:
      return connect_handler_.OnPacketWhileAuthenticating(connection, frame);
    case Connection::State::kSentAway:  // it gets no answer any more
      if (frame.type != PacketType::kDisconnect && !IsQos0Publish(bytes))
        return packet_handler_.Skip(connection, frame);
      return packet_handler_.Handle(connection, frame);
    default:
      if (frame.type == PacketType::kAuth && connection.v5())
        return connect_handler_.OnAuth(connection, frame);
      if (wills_.waits() && IsQos0Publish(bytes) && connection.session != kNoSession) [[unlikely]] {
        const session::Session& session = sessions_[connection.session];
        wills_.DropParked(session.key.partition, session.client_id());
      }
      return packet_handler_.Handle(connection, frame);
  }
}

[[gnu::always_inline]] inline bool PacketReader::MustPause(const Connection& connection) const {
  if (connection.state != Connection::State::kServing) [[unlikely]] {
    if (connection.state == Connection::State::kAwaitConnect) return false;
    // What a client sends before its CONNACK must not overtake the will of its last connection.
    if (connection.state == Connection::State::kConnecting &&
        wills_.last_kept() > journal_.durable())
      return true;
  }
  if (connection.auth != nullptr && connection.auth->pending) return true;
  if (rates_.ReadyAt(connection) > env_.now) return true;
  if (connection.slow_node != kNoNode && cluster_.IsSlow(connection.slow_node)) return true;
  return IsCongested() || publish::Promises::TooMany(connection) || OthersBehind(connection) ||
         Stalls(connection);
}

bool PacketReader::MayResume(const Connection& connection) const {
  return !connection.awaits_answers && !MustPause(connection);
}

bool PacketReader::Stalls(const Connection& connection) const {
  return connection.out.bytes() >= 2 * size_t{env_.limits.max_output_bytes};
}

// Few publishes can make very many records. What is being fanned out goes on: a group of records
// that is not complete holds up all that came after it.
bool PacketReader::StoreBehind() const {
  return TooManyRecords() || journal_.too_many_bytes();
}

bool PacketReader::TooManyRecords() const {
  return journal_.last() > journal_.durable() + env_.limits.max_waiting_records;
}

// A slow shard or node holds up only clients that wait for an answer already.
bool PacketReader::OthersBehind(const Connection& connection) const {
  return connection.held != nullptr && !connection.held->empty() &&
         mail_.unanswered_bytes > env_.limits.max_waiting_bytes;
}

void PacketReader::Pause(Connection& connection) {
  connection.read_paused = true;
  output_left_[connection] = SIZE_MAX;
  env_.stats.reads_paused.Add();
  if (TooManyRecords()) {
    env_.stats.Hit(LimitHit::kMaxWaitingRecords);
  } else if (StoreBehind() || OthersBehind(connection)) {
    env_.stats.Hit(LimitHit::kMaxWaitingBytes);
  }
  NoteReady(connection);
  paused_.push_back({connection.slot, connection.generation});
  connections_.MarkDirty(connection);
}

// No event tells that a client may publish again.
void PacketReader::NoteReady(const Connection& connection) {
  const TimeMs ready = rates_.ReadyAt(connection);
  if (ready > env_.now) next_ready_ = std::min(next_ready_, ready);
}

bool PacketReader::CanResumeSome() const {
  for (const SlotAndGeneration& entry : paused_) {
    const Connection* connection = connections_.Find(entry.slot, entry.generation);
    if (connection != nullptr && connection->heard() && MayResume(*connection)) return true;
  }
  return false;
}

void PacketReader::ResumeSome() {
  const std::vector<SlotAndGeneration> paused = std::exchange(paused_, {});
  // Who has waited longest is first in line; who pauses again while it is served goes to the end.
  std::vector<SlotAndGeneration> waiting;
  next_ready_ = kNever;
  for (const SlotAndGeneration& entry : paused) {
    Connection* connection = connections_.Find(entry.slot, entry.generation);
    if (connection == nullptr || !connection->heard() || !connection->read_paused) continue;
    if (!MayResume(*connection)) {
      waiting.push_back(entry);
      NoteReady(*connection);
      continue;
    }
    connection->read_paused = false;
    connection->last_activity = env_.now;  // what it has sent since is read only now
    if (!connection->partial.empty()) backlogs_.AwaitRest(*connection);
    connections_.MarkDirty(*connection);
    ProcessKept(*connection);
  }
  paused_.insert(paused_.begin(), waiting.begin(), waiting.end());
}

TimeMs PacketReader::ExcusedUntil(Connection& connection) {
  constexpr TimeMs kRetryReadMs = 100;
  if (!Stalls(connection)) return env_.now + kRetryReadMs;
  const size_t left = connection.out.bytes();
  const bool takes_some = left < std::exchange(output_left_[connection], left);
  return takes_some ? env_.now + connection.keep_alive * TimeMs{1500} : env_.now;
}

}  // namespace skein::shard::clients

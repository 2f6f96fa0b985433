// What clients send, a packet at a time.
//
// Purpose: cuts the bytes of a connection into packets and gives each to its handler. Where the
// broker cannot keep up, or the client is over its rate, the connection pauses: what has come is
// kept and the runner reads no more of it, so that TCP slows the client down. Who has waited
// longest goes on first. Thread: confined to the shard. Limits: max_packet_size, and
// max_connect_bytes before the log-in.
#pragma once

#include <string_view>
#include <vector>

#include "broker/shard/clients/backlogs.h"
#include "broker/shard/clients/connect_handler.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/packet_handler.h"
#include "broker/shard/clients/publish_handler.h"
#include "broker/shard/clients/rate_limiter.h"
#include "broker/shard/clients/topic_questions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"

namespace skein::shard::clients {

class PacketReader final
    : public Module,
      private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable, SessionTable> {
 public:
  PacketReader(Uses uses, const publish::Fanout* fanout, Lifecycle* lifecycle, Backlogs* backlogs,
               ConnectHandler* connect, const publish::PublishHandler* publish,
               PacketHandler* packets, RateLimiter* rates, Wills* wills, TopicQuestions* questions)
      : Uses(uses),
        fanout_(*fanout),
        lifecycle_(*lifecycle),
        backlogs_(*backlogs),
        connect_handler_(*connect),
        publish_handler_(*publish),
        packet_handler_(*packets),
        rates_(*rates),
        wills_(*wills),
        questions_(*questions) {}

  // All bytes are taken: what cannot be handled now is kept.
  void Receive(Connection& connection, std::string_view bytes);
  // Goes on with those for whom the reason to pause is over.
  bool OnTurn() override {
    if (!paused_.empty()) ResumeSome();
    return false;
  }
  bool CanResume() const { return !paused_.empty() && CanResumeSome(); }
  // When the first may go on that is over its rate; of anything else an event tells.
  TimeMs NextWake() const override { return next_ready_; }
  // Until when a client that is not read has not been silent: one whose packets wait here for the
  // broker's own sake never is; one that does not take what it is sent has to take some of it
  // within its keep alive.
  TimeMs ExcusedUntil(Connection& connection);
  // Other shards cannot take our mail fast enough: publishers have to wait.
  void set_mail_congested(bool congested) { mail_congested_ = congested; }
  // All clients of the shard have to wait.
  bool IsCongested() const {
    return mail_congested_ || fanout_.congested() || publish_handler_.congested() ||
           (journal_.last() > journal_.durable() && StoreBehind());
  }

 private:
  // Handles whole packets at the front of `bytes`, returns how many bytes they had.
  size_t Process(Connection& connection, std::string_view bytes);
  // size: of a packet that is too large. stranger: the client has not logged in.
  [[gnu::cold]] void RefuseFrame(Connection& connection, mqtt::Error error, size_t size,
                                 bool stranger);
  void HandleFrame(Connection& connection, const mqtt::Frame& frame, std::string_view bytes);
  // The same where a rate may apply, or a web server is asked. Returns false if the packet has to
  // wait.
  bool HandleOrWait(Connection& connection, const mqtt::Frame& frame, std::string_view bytes);
  void Keep(Connection& connection, std::string_view rest);
  void ProcessKept(Connection& connection);
  bool MustPause(const Connection& connection) const;
  bool MayResume(const Connection& connection) const;
  // It does not take what it is sent.
  bool Stalls(const Connection& connection) const;
  bool StoreBehind() const;
  bool TooManyRecords() const;
  bool OthersBehind(const Connection& connection) const;
  void Pause(Connection& connection);
  void ResumeSome();
  bool CanResumeSome() const;
  void NoteReady(const Connection& connection);

  const publish::Fanout& fanout_;
  Lifecycle& lifecycle_;
  Backlogs& backlogs_;
  ConnectHandler& connect_handler_;
  const publish::PublishHandler& publish_handler_;
  PacketHandler& packet_handler_;
  RateLimiter& rates_;
  Wills& wills_;
  TopicQuestions& questions_;
  std::vector<SlotAndGeneration> paused_;
  TimeMs next_ready_ = kNever;
  bool mail_congested_ = false;
  PerConnection<size_t> output_left_;  // of a paused one, when its keep alive was last checked
};

}  // namespace skein::shard::clients

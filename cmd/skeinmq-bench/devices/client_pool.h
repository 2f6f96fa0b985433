// MQTT clients that behave as a device's library does: they ping, reconnect with a random back-off,
// and send unacknowledged messages again. All messages and subscriptions have QoS 1.
//
// A client exists from Start() until it has left or is stopped; then its place is used again. The
// handler may publish, leave and interrupt, but not start a client. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "cmd/skeinmq-bench/devices/sockets.h"
#include "cmd/skeinmq-bench/options.h"

namespace skein::bench::devices {

enum class Task : uint8_t {
  kDevice,
  kVisit,  // an offline device that fetches its commands
  kWorker,
  kBackend,  // sends commands
  kAudit,    // reads retained statuses
  kRemoveDevice,
  kRemoveWorker,
};

struct PooledClient {
  enum class State : uint8_t { kFree, kBackOff, kConnackWait, kSubackWait, kReady, kLeaving };
  struct Unanswered {
    Publication message;
    uint16_t packet_id = 0;  // 0 until it is first sent
  };

  uint32_t slot = 0;
  uint32_t number = 0;  // among those with its task
  Task task = Task::kDevice;
  State state = State::kFree;
  bool pinged = false;
  uint8_t failures = 0;  // in a row
  uint16_t filters = 0;  // of the SUBSCRIBE under way
  uint16_t keep_alive_s = 0;
  uint16_t receive_maximum = 0;
  uint16_t last_packet_id = 0;
  uint16_t in_flight = 0;  // so many of `unanswered` were sent on this connection
  uint64_t sent_ns = 0;
  uint64_t waits_since_ns = 0;
  uint64_t leaves_ns = UINT64_MAX;
  std::vector<Unanswered> unanswered;

  bool ready() const { return state == State::kReady; }
};

class PoolHandler {
 public:
  virtual ~PoolHandler() = default;
  virtual Login LoginOf(const PooledClient& client) = 0;
  // Returns the filters to subscribe to before the client is ready.
  virtual std::vector<std::string> OnAccepted(PooledClient& client, bool session_present) = 0;
  virtual void OnReady(PooledClient& client) = 0;
  virtual void OnAnswered(PooledClient& client, const Stamp& stamp, bool accepted) = 0;
  virtual void OnDelivery(PooledClient& client, const Delivery& delivery) = 0;
  // A client that was ready has lost its connection.
  virtual void OnInterrupted(PooledClient& client) = 0;
};

class ClientPool : private SocketHandler {
 public:
  // `options` and `handler` outlive the pool.
  ClientPool(const Options& options, TlsContext tls, PoolHandler& handler);

  PooledClient& Start(Task task, uint32_t number);
  // The client is ready. A refused message is given up. A retained message belongs to its
  // connection: it is not sent again, and its refusal interrupts the connection.
  void Publish(PooledClient& client, Publication message);
  // The client is ready. It says DISCONNECT, and has left when the broker closes the connection.
  void Leave(PooledClient& client);
  // The same after about so long, unless this is called again or the connection breaks.
  void LeaveAfter(PooledClient& client, uint64_t nanos);
  // Drops the connection without DISCONNECT. The client reconnects.
  void Interrupt(PooledClient& client);
  // Drops the connections of these clients permanently.
  void Stop(Task task);

  // Waits for a few milliseconds at most.
  void Turn();

  uint32_t Count(Task task) const;
  uint64_t unanswered() const { return unanswered_; }
  // How often each reason has ended a connection or refused a message.
  const std::map<std::string, uint64_t>& problems() const { return problems_; }

 private:
  using State = PooledClient::State;

  void OnPacket(uint32_t slot, uint8_t type, std::string_view body) override;
  void OnPublish(uint32_t slot, const Delivery& delivery) override;
  void OnBroken(uint32_t slot, const std::string& why) override;

  void Connect(PooledClient& client);
  void HandleConnack(PooledClient& client, std::string_view body);
  void HandleSuback(PooledClient& client, std::string_view body);
  void HandlePuback(PooledClient& client, std::string_view body);
  void HandleTimer(PooledClient& client, uint64_t now);
  void BecomeReady(PooledClient& client);
  void SendUnanswered(PooledClient& client);
  void Send(PooledClient& client, std::string_view bytes);
  void Free(PooledClient& client);

  const Options& options_;
  PoolHandler& handler_;
  Sockets sockets_;
  std::deque<PooledClient> clients_;
  std::vector<uint64_t> timers_ns_;  // by slot; apart from the clients, so that a scan is cheap
  std::vector<uint32_t> free_slots_;
  std::map<Task, uint32_t> counts_;
  std::map<std::string, uint64_t> problems_;
  std::mt19937_64 random_{std::random_device()()};
  uint64_t next_scan_ns_ = 0;
  uint64_t unanswered_ = 0;
};

}  // namespace skein::bench::devices

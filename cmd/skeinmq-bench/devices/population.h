// What each client of one generator does once it is started, and the books of it all.
//
// The scenario decides when clients start and messages are due. A device without a connection
// takes a few bytes. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cmd/skeinmq-bench/devices/books.h"
#include "cmd/skeinmq-bench/devices/client_pool.h"
#include "cmd/skeinmq-bench/devices/names.h"
#include "cmd/skeinmq-bench/devices/outcome.h"

namespace skein::bench::devices {

// A set of the numbers below a bound.
class Roll {
 public:
  explicit Roll(uint32_t bound) : members_(bound) {}

  bool Has(uint32_t number) const { return members_[number]; }
  void Set(uint32_t number, bool member = true) {
    if (Has(number) != member) count_ = member ? count_ + 1 : count_ - 1;
    members_[number] = member;
  }
  uint32_t count() const { return count_; }
  uint64_t absent() const { return members_.size() - count_; }

 private:
  std::vector<bool> members_;
  uint32_t count_ = 0;
};

enum class Kind : uint8_t { kTelemetry, kCommand, kStatus, kWill };

class Population : private PoolHandler {
 public:
  // Counts events in `outcome`. That and `options` outlive this.
  Population(const Options& options, TlsContext tls, Outcome& outcome);

  // The workers and the senders of commands.
  void StartServices();
  // Devices are started in the order of their numbers.
  void StartDevice(uint32_t device);
  // Each sends the next message of its book, or counts it as skipped.
  void SendTelemetry();
  void SendCommand();
  void InterruptDevices();

  // From now on a device is confirmed when an audit finds that its retained message is `expected`.
  void ExpectRetained(Kind expected);
  // Reads the retained messages of the next few unconfirmed devices. One audit runs at a time.
  void StartAudit();

  ClientPool& pool() { return pool_; }
  uint64_t ServicesNotReady() const;
  const Book& telemetry() const { return telemetry_; }
  const Book& commands() const { return commands_; }
  const Roll& enrolled() const { return enrolled_; }
  // Connected and subscribed, with an acknowledged status.
  const Roll& online() const { return online_; }
  const Roll& visited() const { return visited_; }
  const Roll& confirmed() const { return confirmed_; }

 private:
  Login LoginOf(const PooledClient& client) override;
  std::vector<std::string> OnAccepted(PooledClient& client, bool session_present) override;
  void OnReady(PooledClient& client) override;
  void OnAnswered(PooledClient& client, const Stamp& stamp, bool accepted) override;
  void OnDelivery(PooledClient& client, const Delivery& delivery) override;
  void OnInterrupted(PooledClient& client) override;

  // Returns whether the client's subscriptions are still there, and counts a lost session.
  bool CheckSession(Roll& subscribed, uint32_t number, bool session_present);
  void AnnounceDevice(PooledClient& client);
  void FinishAnnouncing(PooledClient& client);
  void PublishTelemetry(PooledClient& client, uint32_t number);
  void CheckRetained(const Stamp& stamp);
  // Of a client that came for one thing: it leaves when it has that, or has waited in vain.
  void LeaveIfDone(PooledClient& client);
  // A status or a will is numbered by its device. A status has its version in place of a time.
  Stamp StampOf(Kind kind, uint32_t number) const;
  Publication MessageOf(Kind kind, uint32_t number, std::string topic) const;

  const Options& options_;
  const uint32_t devices_;
  const uint16_t run_;  // tells this run's messages from those that an earlier run has left
  const Names names_;
  Outcome& outcome_;
  ClientPool pool_;
  std::vector<PooledClient*> connections_;  // by device; empty with --offline
  std::vector<PooledClient*> backends_;

  Book telemetry_{devices_};
  Book commands_{devices_};
  uint32_t next_telemetry_ = 0;
  uint32_t next_command_ = 0;
  std::vector<uint16_t> status_versions_;
  Roll subscribed_workers_;
  Roll subscribed_{devices_};
  Roll enrolled_{devices_};
  Roll online_{devices_};
  Roll visited_{devices_};

  Kind expected_ = Kind::kStatus;
  Roll confirmed_{devices_};
  std::vector<uint32_t> audited_;  // the devices that the running audit has not confirmed
  uint32_t next_audited_ = 0;
  uint32_t audits_ = 0;
};

}  // namespace skein::bench::devices

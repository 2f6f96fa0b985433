// Routes a relayed client's publishes at its edge, so that they need not cross to its owner.
//
// Purpose: sees all bytes of a relay. While the owner's permit is in force (EdgePermits), it gives
// ordinary QoS 1 publishes to this shard's Dispatcher and inserts their PUBACKs into the owner's
// output. It refuses nothing: whatever is unusual ends the permit, waits for the routed publishes,
// and goes to the owner (docs/adr/0006). Thread: confined to the shard. Limits: see the constants;
// kept bytes count against the relay's credit.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/clients/packet_reader.h"
#include "broker/shard/clients/relay.h"
#include "broker/shard/kernel/mount.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/publish/publish_intake.h"

namespace skein::shard::clients {

class EdgeRouter : private Uses<Env, ClusterMap, Postbox, Tracing> {
 public:
  using RelayTable = std::vector<std::unique_ptr<Relay>>;  // by slot

  // For each client.
  static constexpr size_t kMostRouted = 256;
  // Well within the half second that the shortest keep alive leaves.
  static constexpr TimeMs kReportMs = 200;

  EdgeRouter(Uses uses, publish::PublishIntake* intake, publish::Dispatcher* dispatcher,
             const PacketReader* reader, const RateLimiter* rates)
      : Uses(uses), intake_(*intake), dispatcher_(*dispatcher), reader_(*reader), rates_(*rates) {}

  void OnPermit(Relay* relay, const RelayPermit& permit);
  // Returns the permit to its owner when the relay's routed publishes are answered.
  void OnRecall(ShardAddress owner, const RelayPermit& recall) {
    recalls_.emplace_back(owner, recall);
    recalled_ = true;
  }
  // Call when this node's rules or users change, since the owners' recalls may be late.
  void VoidPermits() { ++epoch_; }
  // Publishes may outlive their relay. Until they are answered, its slot must stay empty.
  bool AwaitsAnswers(uint32_t slot) const {
    return slot < unanswered_.size() && unanswered_[slot] > 0;
  }
  // Takes at most Relay::readable() bytes of the client.
  void OnInput(Relay* relay, std::string_view bytes);
  // Appends the owner's bytes to Relay::out.
  void OnOutput(Relay* relay, std::string_view bytes);
  // The client's input goes to the owner again, as soon as the routed publishes are answered.
  void EndPermit(Relay* relay);
  // The same for a client that will get no more PUBACKs. It waits for nothing.
  void Abandon(Relay* relay);

  bool has_work() const { return !answers_.empty() || recalled_ || env_.now >= report_at_; }
  TimeMs next_at() const { return report_at_; }
  // Acknowledges and reports. Appends the ids of the relays that may have output or more credit.
  void Run(const RelayTable& relays, std::vector<uint64_t>* changed);

 private:
  struct Answer {
    uint32_t slot = 0;
    uint32_t serial = 0;
    bool refused = false;
  };

  void SendToOwner(Relay* relay, std::string_view bytes);
  void OnPacket(Relay* relay, const mqtt::Frame& frame, std::string_view packet);
  void OnPublish(Relay* relay, std::string_view packet);
  void OnDisconnect(Relay* relay, std::string_view packet);
  bool IsShardCalm() const;
  bool EnterTenant(const Bypass& bypass);
  bool IsPermitted(const Bypass& bypass, std::string_view topic) const;
  bool MayRoute(const Relay& relay) const;
  bool Route(Relay* relay, std::string_view packet);
  void CountRouted(Bypass* bypass, std::string_view packet, bool matched);
  void FinishDraining(Relay* relay);
  void OnAnswer(Relay* relay, const Answer& answer);
  void Acknowledge(Relay* relay);
  void InsertPuback(Relay* relay, const Bypass::Routed& routed);
  void ReturnPermits(const RelayTable& relays);
  void ListForReport(Relay* relay);
  void Report(Relay* relay);
  void OnReportDue(Relay* relay);

  publish::PublishIntake& intake_;
  publish::Dispatcher& dispatcher_;
  const PacketReader& reader_;
  const RateLimiter& rates_;
  mqtt::Publish publish_;  // the packet at hand
  tenants::Mounter mounter_;
  uint32_t serial_ = 0;
  uint32_t epoch_ = 0;
  std::vector<Answer> answers_;
  std::vector<uint32_t> unanswered_;  // by slot
  std::vector<std::pair<ShardAddress, RelayPermit>> recalls_;
  bool recalled_ = false;         // a permit may have become due since the last Run()
  std::vector<uint32_t> listed_;  // slots
  TimeMs report_at_ = kNever;
};

}  // namespace skein::shard::clients

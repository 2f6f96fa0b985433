#include "tests/sim/client.h"

#include <algorithm>
#include <iostream>

#include "broker/mqtt/codec.h"
#include "tests/support/client_packets.h"

namespace skein::sim {

using mqtt::PacketType;
using mqtt::PropertyId;
using mqtt::ProtocolVersion;
using testing_support::PropertyBlock;
using testing_support::ServerPacket;

namespace {

bool AllLinked(const shard::Node& node) {
  for (shard::NodeNumber at = 0; at < node.nodes(); ++at) {
    for (shard::NodeNumber peer = 0; peer < node.nodes(); ++peer) {
      if (at != peer && !node.Sees(at, peer)) return false;
    }
  }
  return true;
}

bool HadHints(shard::Node* node, session::PartitionId partition) {
  for (ShardId shard = 0; shard < node->shards(); ++shard) {
    if (node->store(shard).hinted().Has(partition)) return true;
  }
  return false;
}

int DisksThatRetain(shard::Node* node, const Publication& publication) {
  std::set<int> disks;
  for (ShardId shard = 0; shard < node->shards(); ++shard) {
    if (node->store(shard).RetainedOnDisk(publication.topic) >= publication.sent_at)
      disks.insert(shard * node->nodes() / node->shards());
  }
  return static_cast<int>(disks.size());
}

}  // namespace

bool Client::HasGhost() const {
  return std::any_of(abandoned_.begin(), abandoned_.end(),
                     [this](int id) { return !node_.link(id).closed(); });
}

bool Client::IsSubscribed(const std::string& filter) const {
  if (!session_) return false;
  for (const SubscriptionEntry& each : books_.session(*session_).subscriptions) {
    if (each.filter == filter && each.ended == kNotYet) return true;
  }
  return false;
}

bool Client::HasSuback(const std::string& filter) const {
  return std::ranges::any_of(books_.session(*session_).subscriptions, [&](const auto& each) {
    return each.filter == filter && each.acknowledged != kNotYet && each.ended == kNotYet;
  });
}

void Client::Connect(ShardId at, bool with_will) {
  if (link_ >= 0) {
    abandoned_.push_back(link_);
    if (accepted_) replaced_ = link_;
    books_.wills().last(number_).abandoned = true;
    node_.link(link_).closes_when_told = true;
    OnClosed();
  }
  edge_ = at;
  link_ = node_.Open(at);
  node_.link(link_).closes_when_told = false;
  ++connections_;
  books_.wills().Open(number_, {.edge = EdgeNode(),
                                .partition = node_.PartitionOf(id_),
                                .durable = durable_,
                                .asked_at = node_.now()});
  testing_support::ConnectOptions options;
  options.client_id = id_;
  options.clean_start = !durable_;
  options.keep_alive = 0;
  if (durable_)
    options.properties =
        PropertyBlock().FourByte(PropertyId::kSessionExpiryInterval, session_expiry_s).bytes();
  if (window > 0)
    options.properties += PropertyBlock().TwoByte(PropertyId::kReceiveMaximum, window).bytes();
  if (with_will && status_will) {
    testing_support::WillOptions& will = options.will.emplace();
    will.topic = StatusTopicOf(id_);
    will.payload = kStatusWill + std::to_string(number_) + "." + std::to_string(connections_);
    will.qos = *status_will;
    will.retain = true;
  } else if (with_will) {
    testing_support::WillOptions will;
    will.topic = "w/" + id_;
    will.payload = "w" + id_ + "." + std::to_string(connections_);
    will.qos = Qos::kExactlyOnce;
    options.will = will;
    books_.wills().last(number_).will = will.payload;
  }
  Feed(testing_support::EncodeConnect(options));
}

std::string Client::Encode(const Sending& sending, bool dup) const {
  if (sending.released)
    return testing_support::EncodeClientAck(PacketType::kPubrel, sending.packet_id);
  const Publication& publication = books_.publication(sending.publication);
  testing_support::PublishOptions options;
  options.topic = publication.topic;
  std::string payload = publication.payload;
  if (!payload.empty() && !publication.retain)
    payload.resize(std::max(payload.size(), payload_bytes), ' ');
  options.payload = payload;
  options.qos = publication.qos;
  options.retain = publication.retain;
  options.dup = dup;
  options.packet_id = sending.packet_id;
  return testing_support::EncodePublish(options);
}

void Client::Publish(const std::string& topic, Qos qos, bool retain, bool empty) {
  Publication publication;
  publication.topic = last_topic_ = topic;
  publication.qos = qos;
  publication.retain = retain;
  publication.publisher = number_;
  publication.number = ++numbers_;
  publication.durable_publisher = durable_;
  publication.sent_at = node_.now();
  publication.connection = connections_;
  publication.all_linked = AllLinked(node_);
  const session::PartitionId partition = node_.PartitionOf(id_);
  const int stay = static_cast<int>(node_.RowOf(partition).epoch) * 1'000 +
                   books_.TimesOrphaned(node_.OwnerOf(partition));
  publication.node = durable_ ? node_.OwnerOf(partition) : EdgeNode();
  publication.stretch = durable_ ? stay : connections_;
  if (!empty) publication.payload = "p" + std::to_string(number_) + "." + std::to_string(numbers_);
  if (trace)
    std::cout << books_.now() << "    " << id_ << " > " << publication.payload << " " << topic
              << " q" << int(qos) << " #" << next_id_ + 1 << "\n";
  last_publication_ = books_.Sent(std::move(publication));
  sending_.push_back({NextId(), *last_publication_});
  Feed(Encode(sending_.back(), false));
}

void Client::Subscribe(const std::string& filter, Qos qos) {
  testing_support::FilterOptions options;
  options.filter = filter;
  options.qos = qos;
  options.retain_handling = filter == kRetainedFilter || filter == kStatusFilter ? 0 : 2;
  auto& subscriptions = books_.session(*session_).subscriptions;
  asked_.push_back({NextId(), subscriptions.size()});
  subscriptions.push_back({filter});
  Feed(testing_support::EncodeSubscribe(ProtocolVersion::k5, asked_.back().packet_id, {options}));
}

void Client::Unsubscribe(const std::string& filter) {
  for (SubscriptionEntry& each : books_.session(*session_).subscriptions) {
    if (each.filter == filter && each.ended == kNotYet) each.ended = books_.Next();
  }
  Feed(testing_support::EncodeUnsubscribe(ProtocolVersion::k5, NextId(), {filter}));
}

void Client::Disconnect(bool waits) {
  leaving_ = true;
  Feed(testing_support::EncodeClientDisconnect(ProtocolVersion::k5));
  if (waits) return;
  node_.Close(link_);
  OnClosed();
}

void Client::DropLink() {
  node_.Drop(link_);
  OnClosed();
}

void Client::OnClosed() {
  if (trace)
    std::cout << books_.now() << "    " << id_ << " is closed" << (leaving_ ? ", had left" : "")
              << (sent_away_ ? ", was sent away" : "") << "\n";
  ConnectionBook& connection = books_.wills().last(number_);
  connection.closed_at = node_.now();
  connection.closed_event = books_.now();
  connection.sent_away = sent_away_;
  if (leaving_) {
    // Who is told that the connection has ended knows that the broker took DISCONNECT in.
    // But one that the broker ends by itself may never have read it.
    const shard::Link& link = node_.link(link_);
    const bool told = link.closed() && link.open && !link.cut && !sent_away_;
    connection.farewell = accepted_ && (told || books_.all_is_planned())
                              ? ConnectionBook::Farewell::kCarriedOut
                              : ConnectionBook::Farewell::kSent;
  }
  if (!durable_ && session_) {
    for (SubscriptionEntry& each : books_.session(*session_).subscriptions)
      each.ended = std::min(each.ended, books_.now());
  }
  link_ = -1;
  accepted_ = leaving_ = sent_away_ = false;
  owed_.clear();
  unread_.clear();
  // A SUBSCRIBE without an answer may have been carried out.
  asked_.clear();
}

void Client::Turn(size_t acknowledge) {
  if (link_ < 0) return;
  shard::Link& link = node_.link(link_);
  if (!link.cut) {
    unread_ += std::exchange(link.output, {});
    std::string_view bytes = unread_;
    while (mqtt::NextFrame(bytes, UINT32_MAX).status != mqtt::FrameStatus::kNeedMore) {
      const auto packet = testing_support::TakeServerPacket(&bytes, ProtocolVersion::k5);
      if (!packet) return books_.Broken(id_ + " got what is no packet");
      OnPacket(*packet);
    }
    unread_.erase(0, unread_.size() - bytes.size());
  }
  if (link.closed()) {
    const int ended = link_;
    OnClosed();
    return node_.Close(ended);
  }
  for (; acknowledge > 0 && !owed_.empty(); --acknowledge) {
    Feed(owed_.front());
    owed_.pop_front();
  }
}

void Client::OnPacket(const ServerPacket& packet) {
  switch (packet.type) {
    case PacketType::kConnack:
      return OnConnack(packet);
    case PacketType::kPublish:
      return OnPublish(packet);
    case PacketType::kDisconnect:
      sent_away_ = true;
      return;
    default:
      return OnAnswer(packet);
  }
}

void Client::OnConnack(const ServerPacket& packet) {
  if (packet.reason != 0) return;  // it will be closed
  accepted_ = true;
  const Event event = books_.Next();
  books_.wills().last(number_).accepted_at = node_.now();
  books_.wills().last(number_).watched = books_.AreWillsWatched();
  if (session_ && durable_ && !packet.session_present) books_.Broken(id_ + ": its session is gone");
  if (!durable_ && packet.session_present)
    books_.Broken(id_ + ": a session is present after a clean start");
  if (!session_ || !packet.session_present) {
    session_ = books_.Open(id_, durable_);
    books_.session(*session_).partition = node_.PartitionOf(id_);
    sending_.clear();
    unreleased_.clear();
  }
  books_.session(*session_).connected = event;
  PublishOnReplacedLink();
  SendAgain();
}

// CONNACK says that the older connection has ended. The books do not know this message, so a
// subscriber that gets it breaks the run.
void Client::PublishOnReplacedLink() {
  const int link = std::exchange(replaced_, -1);
  if (link < 0 || !durable_ || last_topic_.empty() || node_.link(link).closed() ||
      !AllLinked(node_))
    return;
  testing_support::PublishOptions options;
  options.topic = last_topic_;
  options.payload = "from-a-replaced-connection";
  options.qos = Qos::kAtLeastOnce;
  options.packet_id = UINT16_MAX;
  node_.Feed(link, testing_support::EncodePublish(options));
}

void Client::SendAgain() {
  for (const Sending& sending : sending_)
    if (trace)
      std::cout << books_.now() << "    " << id_ << " > again "
                << books_.publication(sending.publication).payload << " #" << sending.packet_id
                << (sending.released ? " rel" : "") << "\n";
  for (const Sending& sending : sending_) {
    if (!sending.released) books_.Repeated(sending.publication);
    Feed(Encode(sending, true));
  }
}

void Client::OnPublish(const ServerPacket& packet) {
  if (!session_) return books_.Broken(id_ + " got a message before CONNACK");
  if (packet.qos == Qos::kExactlyOnce) {
    owed_.push_back(testing_support::EncodeClientAck(PacketType::kPubrec, packet.packet_id));
    if (!unreleased_.insert(packet.packet_id).second) return;
  } else if (packet.qos == Qos::kAtLeastOnce) {
    const Reaction reaction = react ? react(packet) : Reaction::kAcknowledge;
    if (reaction == Reaction::kReject) {
      owed_.push_back(testing_support::EncodeClientAck(PacketType::kPuback, packet.packet_id,
                                                       mqtt::ReasonCode::kUnspecifiedError));
    }
    if (reaction != Reaction::kAcknowledge) return;
    owed_.push_back(testing_support::EncodeClientAck(PacketType::kPuback, packet.packet_id));
  }
  const std::string payload = packet.payload.substr(0, packet.payload.find(' '));
  if (trace)
    std::cout << books_.now() << "    " << id_ << " < " << payload << " " << packet.topic << " q"
              << int(packet.qos) << " #" << packet.packet_id << (packet.dup ? " dup" : "")
              << (packet.retain ? " retain" : "") << "\n";
  books_.session(*session_).hinted = durable_ && HadHints(&node_, node_.PartitionOf(id_));
  const bool status = Matches(kStatusFilter, packet.topic);
  if (status || Matches(kRetainedFilter, packet.topic)) {
    books_.session(*session_).picture[packet.topic] = payload;
    if (status || payload.empty()) return;
  }
  if (!packet.retain) books_.Received(*session_, packet.topic, payload, packet.qos, node_.now());
}

void Client::OnAnswer(const ServerPacket& packet) {
  if (trace)
    std::cout << books_.now() << "    " << id_ << " < type " << int(packet.type) << " #"
              << packet.packet_id << " " << int(packet.reason) << "\n";
  if (packet.type == PacketType::kPubrel) {
    unreleased_.erase(packet.packet_id);
    owed_.push_back(testing_support::EncodeClientAck(PacketType::kPubcomp, packet.packet_id));
    return;
  }
  if (packet.type == PacketType::kSuback) {
    const auto asked = std::find_if(asked_.begin(), asked_.end(),
                                    [&](auto& a) { return a.packet_id == packet.packet_id; });
    if (asked == asked_.end()) return;
    SubscriptionEntry& each = books_.session(*session_).subscriptions.at(asked->subscription);
    const Event event = books_.Next();
    if (packet.reasons.at(0) >= 0x80) {
      each.ended = event;
    } else {
      each.acknowledged = event;
      ++subacks_;
    }
    asked_.erase(asked);
    return;
  }
  const auto found = std::find_if(sending_.begin(), sending_.end(),
                                  [&](auto& s) { return s.packet_id == packet.packet_id; });
  if (found == sending_.end()) return;
  const bool refused = packet.reason >= 0x80;
  acknowledged_ += refused ? 0 : 1;
  if (const Publication& sent = books_.publication(found->publication);
      sent.retain && !refused && !status_will)
    books_.JudgeRetainedDisks(found->publication, DisksThatRetain(&node_, sent));
  switch (packet.type) {
    case PacketType::kPuback:
      if (!refused) books_.Acknowledged(found->publication);
      sending_.erase(found);
      return;
    case PacketType::kPubrec:
      if (refused) {
        sending_.erase(found);
        return;
      }
      if (!found->released) books_.Acknowledged(found->publication);
      found->released = true;
      Feed(Encode(*found, false));
      return;
    case PacketType::kPubcomp:
      if (found->released) sending_.erase(found);
      return;
    default:
      return;
  }
}

}  // namespace skein::sim

#include "broker/shard/clients/client_events.h"

#include <nlohmann/json.hpp>

#include "broker/base/json_text.h"
#include "broker/routing/topic.h"

namespace skein::shard::clients {
namespace {

using Json = nlohmann::ordered_json;

Json UserOf(const session::Session& session) {
  return session.user_name().empty() ? Json() : Json(session.user_name());
}

// The names that applications for EMQX read on the same topics.
void AddEmqxFields(const Connection& connection, const Peer& peer, TimeMs now, Json* event) {
  event->update(
      {{"clientid", event->at("client_id")},
       {"ipaddress", peer.address},
       {"proto_name", connection.version == mqtt::ProtocolVersion::k31 ? "MQIsdp" : "MQTT"},
       {"proto_ver", static_cast<int>(connection.version)},
       {"keepalive", connection.keep_alive},
       {"ts", now}});
}

}  // namespace

void ClientEvents::TellConnected(const Connection& connection) {
  const session::Session& session = sessions_[connection.session];
  Json json;
  json["client_id"] = session.client_id();
  json["username"] = UserOf(session);
  const Peer peer = connections_.peer(connection);
  json["address"] = peer.name;
  json["listener"] = connections_.ListenerName(connection);
  json["protocol_version"] = kVersionLabels[static_cast<size_t>(connection.version) -
                                            static_cast<size_t>(mqtt::ProtocolVersion::k31)];
  json["keep_alive_seconds"] = connection.keep_alive;
  json["session_expiry_seconds"] = session.expiry_seconds;
  json["connected_at"] = env_.now;
  AddEmqxFields(connection, peer, env_.now, &json);
  Tell(session.client_id(), "connected", JsonText(json));
}

void ClientEvents::TellDisconnected(const Connection& connection, EndReason why) {
  const session::Session& session = sessions_[connection.session];
  Json json;
  json["client_id"] = session.client_id();
  json["username"] = UserOf(session);
  json["listener"] = connections_.ListenerName(connection);
  json["reason"] = kEndReasonNames[static_cast<size_t>(why)];
  json["disconnected_at"] = env_.now;
  AddEmqxFields(connection, connections_.peer(connection), env_.now, &json);
  Tell(session.client_id(), "disconnected", JsonText(json));
}

void ClientEvents::Tell(std::string_view client_id, std::string_view what,
                        std::string_view payload) {
  const std::string topic = "$SYS/brokers/" + env_.options.node_name + "/clients/" +
                            routing::AsTopicLevel(client_id) + "/" + std::string(what);
  if (topic.size() > UINT16_MAX) return;  // nobody could have it
  mqtt::Message::Init init;
  init.topic = topic;
  init.payload = payload;
  init.received_at = env_.now;
  init.from_broker = true;
  dispatcher_.Publish(mqtt::Message::Make(init), nullptr);
}

}  // namespace skein::shard::clients

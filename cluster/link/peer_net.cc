#include "cluster/link/peer_net.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/net/listener.h"
#include "cluster/link/link_loop.h"
#include "cluster/link/question_desk.h"
#include "cluster/wire/records.h"

namespace skein::cluster {

using shard::NodeNumber;

PeerNet::PeerNet(PeerNetOptions options)
    : options_(std::move(options)),
      process_(RandomUint64() | 1),
      table_(std::make_unique<PeerTable>(&options_)),
      askers_(std::make_unique<PeerAskers>(&options_, table_.get())),
      desk_(std::make_unique<QuestionDesk>(options_.answer)),
      loop_(std::make_unique<LinkLoop>(&options_, process_, table_.get(), askers_.get())) {}

PeerNet::~PeerNet() {
  Stop();
}

void PeerNet::SetMembers(std::vector<Member> members) {
  loop_->PostMembers(std::move(members));
}

absl::Status PeerNet::Start() {
  ASSIGN_OR_RETURN(net::Endpoint endpoint, net::ParseListenUrl("tcp://" + options_.listen));
  // Every address of one family stands for every address: peers may have names with both.
  if (endpoint.host == "0.0.0.0" || endpoint.host == "::") endpoint.host.clear();
  absl::StatusOr<net::Listener> listener = net::Listener::Bind(endpoint);
  if (!listener.ok())
    return absl::UnavailableError(
        absl::StrCat("cluster.listen: ", std::string(listener.status().message())));
  ASSIGN_OR_RETURN(std::unique_ptr<net::EventLoop> loop, net::EventLoop::Create());
  server_ = ServeStreams(
      options_.credentials, loop_->StreamPoster(),
      {[this](const auto& hello, const auto& names) { return WhyNoAnswer(hello, names); },
       [this](AskedQuestion asked) { desk_->Take(std::move(asked)); }});
  if (server_ == nullptr) return absl::UnavailableError("cluster.listen: gRPC does not start");
  door_ = std::make_unique<Door>(std::move(*listener), std::move(loop),
                                 Door::Hooks{[this](net::Fd fd) { server_->Adopt(std::move(fd)); },
                                             [this](net::Fd fd, const Greeting& greeting) {
                                               loop_->PostArrived({std::move(fd), greeting});
                                             }});
  loop_->Start(&server_->routes());
  return absl::OkStatus();
}

std::string PeerNet::WhyNoAnswer(const v1::Hello& hello,
                                 const std::vector<std::string>& names) const {
  std::string why;
  if (hello.cluster() != options_.cluster) {
    why = absl::StrCat("cluster '", hello.cluster(), "' instead of '", options_.cluster, "'");
  } else if (!table_->HasMember(hello.node())) {
    why = absl::StrCat("node '", hello.node(), "' ", kNotAMember);
  }
  if (why.empty()) why = WhyDoubt(options_, hello, names);
  if (why.empty()) return why;
  options_.log->Log(LogLevel::kWarn, "peer.question_refused",
                    {{"node", hello.node()}, {"why", why}});
  return why;
}

void PeerNet::SetState(uint64_t version, std::string text) {
  table_->SetState(version, std::move(text));
  loop_->Wake();
}

void PeerNet::SetReport(NodeReport report) {
  table_->SetReport(std::move(report));
}

std::vector<PeerLink> PeerNet::Links() const {
  return table_->Links();
}

void PeerNet::End(NodeNumber node) {
  loop_->PostEnded({node, table_->StatusOf(node).epoch, LinkLoop::End::kBroken,
                    "the node is no member any more"});
}

std::vector<LinkFigures> PeerNet::Figures() const {
  return table_->Figures();
}

std::vector<NodeNumber> PeerNet::Linked() const {
  return table_->Linked();
}

std::vector<std::optional<admin::Response>> PeerNet::Ask(
    const std::vector<shard::NodeNumber>& nodes, const admin::Request& request, int ms) const {
  return askers_->Ask(OwnHello(options_, process_), nodes, request, ms);
}

void PeerNet::BeginStop() {
  loop_->MakeNoLinks();
  desk_->Stop();
}

void PeerNet::Stop() {
  if (!loop_->EndStreams()) return;
  desk_->Stop();
  if (door_ != nullptr) door_->Stop();
  if (server_ != nullptr) server_->Shutdown();
  loop_->Join();
  server_.reset();
}

TimeMs PeerNet::ClockLead() const {
  return table_->clock_lead();
}

void PeerNet::Encode(std::vector<shard::Mail>* mail, shard::ShardAddress to, TimeMs now,
                     shard::SharedMessages* shared, std::string* out) {
  const int64_t ahead = table_->ahead_micros(to.node()).load(std::memory_order_relaxed);
  const int64_t most_ahead = table_->most_ahead_micros(to.node()).load(std::memory_order_relaxed);
  if (most_ahead != kNotTimed) EncodeSentAt(now, most_ahead, out);
  for (shard::Mail& each : *mail)
    EncodeRecord(&each, to.shard(), now, shared, out, ahead);
  mail->clear();
}

void PeerNet::EncodeEnd(std::string* out) {
  EncodeEndOfTurn(out);
}

shard::Decoded PeerNet::Decode(std::string_view record, NodeNumber from, TimeMs now,
                               shard::SharedMessages* shared, ShardId* to, shard::Mail* mail,
                               std::string* why) {
  return DecodeRecord(record, from, options_.partitions, now, shared, to, mail, why);
}

void PeerNet::OnEnded(NodeNumber node, uint32_t epoch, bool orderly, std::string why) {
  loop_->PostEnded(
      {node, epoch, orderly ? LinkLoop::End::kFinished : LinkLoop::End::kBroken, std::move(why)});
}

void PeerNet::Refuse(NodeNumber node, uint32_t epoch, std::string why) {
  loop_->PostEnded({node, epoch, LinkLoop::End::kDistrusted, std::move(why)});
}

void PeerNet::CountSegments(NodeNumber node, net::Segments segments) {
  table_->CountSegments(node, segments);
}

void PeerNet::NoteSendQueue(NodeNumber node, uint32_t epoch, ShardId from, net::SendQueue queue) {
  table_->NoteSendQueue(node, epoch, from, queue);
}

void PeerNet::CountBytes(NodeNumber node, uint64_t in, uint64_t out) {
  table_->CountBytes(node, in, out);
}

}  // namespace skein::cluster

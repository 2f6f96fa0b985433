#include "broker/admin/http/http_server.h"

#include <pthread.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "broker/admin/answers.h"
#include "broker/admin/http/gzip.h"
#include "broker/admin/http/http_text.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

using Stage = HttpConnection::Stage;
using Rank = Party::Rank;

constexpr uint64_t kListener = 0;
constexpr int kTickMs = 100;            // between looks for what is overdue
constexpr size_t kTurnsToAccept = 16;   // a TLS handshake may take a millisecond
constexpr size_t kAcceptedAtOnce = 16;  // few, so that those who came before have their turn
constexpr size_t kWorthPacking = 1'024;

constexpr const char* kTooManyRequests = "too many requests at once; try again";
constexpr const char* kTooManyBodies = "other large requests are under way; try again";

void Pack(const Request& request, Response* response) {
  if (response->body.size() < kWorthPacking || !TakesGzip(request.accept_encoding)) return;
  std::string packed = Gzip(response->body);
  if (packed.empty()) return;
  response->body = std::move(packed);
  response->headers.emplace_back("Content-Encoding", "gzip");
}

}  // namespace

HttpServer::HttpServer(Judge judge, std::function<TimeMs()> now)
    : judge_(std::move(judge)), now_(std::move(now)) {}

HttpServer::~HttpServer() {
  Stop();
}

HttpServer::Figures HttpServer::figures() const {
  MutexLock lock(mutex_);
  return figures_;
}

void HttpServer::SetBasePath(std::string path) {
  if (path.ends_with('/')) path.pop_back();
  base_path_ = std::move(path);
}

absl::StatusOr<uint16_t> HttpServer::Listen(const net::Endpoint& endpoint) {
  ASSIGN_OR_RETURN(net::Listener listener, net::Listener::Bind(endpoint));
  ASSIGN_OR_RETURN(std::unique_ptr<net::EventLoop> loop, net::EventLoop::Create());
  listener_ = std::move(listener);
  loop_ = std::move(loop);
  if (!loop_->Add(listener_->fd(), EPOLLIN, kListener))
    return absl::ResourceExhaustedError("the kernel has no room for another watch");
  workers_ = std::make_unique<auth::WorkerPool>(kThreads, kJobs);
  thread_ = std::thread([this] { Run(); });
  return listener_->port();
}

void HttpServer::Stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  loop_->Wake();
  thread_.join();
  workers_->Stop();
  clients_.clear();
  listener_.reset();
}

void HttpServer::Run() {
  pthread_setname_np(pthread_self(), "admin");
  while (!stopping_.load()) {
    const bool paused = exhausted_;
    size_t turns = 0;
    for (const auto& event : loop_->Wait(clients_.empty() && !paused ? -1 : kTickMs)) {
      // Who comes now does not wait for all that others have to do.
      if (event.tag == kListener || ++turns % kTurnsToAccept == 0) Accept();
      Advance(event.tag);
    }
    TakeAnswers();
    CloseOverdue();
    RunWaiting();
    if (!paused) continue;
    exhausted_ = false;
    loop_->Modify(listener_->fd(), EPOLLIN, kListener);
  }
}

void HttpServer::Accept() {
  using Status = net::AcceptResult::Status;
  for (size_t i = 0; i < kAcceptedAtOnce; ++i) {
    net::AcceptResult accepted = listener_->Accept();
    if (accepted.status == Status::kNone) return;
    if (accepted.status == Status::kConnection) Add(std::move(accepted));
    if (accepted.status != Status::kExhausted) continue;
    Displace();
    loop_->Modify(listener_->fd(), 0, kListener);
    exhausted_ = true;
    return;
  }
}

void HttpServer::Add(net::AcceptResult accepted) {
  if (clients_.size() >= kConnections) Displace();
  const uint64_t id = next_id_++;
  const int fd = accepted.fd.get();
  if (!loop_->Add(fd, EPOLLIN | EPOLLONESHOT, id)) return;
  clients_[id].reset(
      new Client{{std::move(accepted.fd), accepted.peer, tls_.Get(), now_()}, {}, {}});
  Advance(id);  // its request is often there already
}

void HttpServer::Displace() {
  absl::flat_hash_map<std::array<uint8_t, 16>, int> crowds;
  for (const auto& [id, client] : clients_)
    ++crowds[client->connection.peer().bytes()];
  // Unanswered, of whom, how few come from there, how young.
  using Worth = std::tuple<bool, Rank, int, uint64_t>;
  std::optional<Worth> least;
  for (const auto& [id, client] : clients_) {
    const HttpConnection& connection = client->connection;
    if (connection.stage() == Stage::kHandled) continue;
    const Worth worth{connection.stage() != Stage::kFarewell, client->party.rank,
                      -crowds[connection.peer().bytes()], id};
    least = std::min(least.value_or(worth), worth);
  }
  if (!least) return;
  Close(std::get<uint64_t>(*least));
  MutexLock lock(mutex_);
  if (std::get<0>(*least)) ++figures_.displaced;
}

void HttpServer::Advance(uint64_t id) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  Client& client = *found->second;
  HttpConnection& connection = client.connection;
  std::string_view head;
  if (connection.stage() == Stage::kHead && connection.ReadHead(&head)) JudgeHead(head, &client);
  if (connection.stage() == Stage::kBody) ReadBody(id, &client);
  if (connection.stage() == Stage::kAnswer) connection.Write(now_());
  if (connection.stage() == Stage::kFarewell) connection.Drain();
  if (connection.stage() == Stage::kClosed) return Close(id);
  // While it is handled a client that hangs up would wake the loop without end.
  if (connection.stage() != Stage::kHandled)
    loop_->Modify(connection.fd(), connection.events() | EPOLLONESHOT, id);
}

void HttpServer::JudgeHead(std::string_view text, Client* client) {
  if (text.empty()) {
    return Answer(Fail(431, absl::StrCat("the headers are too long; allowed: ", kMaxHeadBytes,
                                         " bytes, with a token of up to ", kMaxBearerBytes)),
                  client);
  }
  RequestHead head = ReadRequestHead(text, base_path_);
  client->request = std::move(head.request);
  const net::PeerAddress& peer = client->connection.peer();
  const IpBytes source = ForwardedFor(peer.bytes(), client->request.forwarded_for, proxies_);
  client->request.peer = net::PeerAddress(source, peer.port()).ToString();
  client->request.certificate = client->connection.certificate();
  if (head.refusal) return Answer(*std::move(head.refusal), client);
  Verdict verdict = judge_(client->request);
  if (verdict.answer) return Answer(*std::move(verdict.answer), client);
  if (!HasRoomForBody(verdict.party, head.body.announced_bytes()))
    return Answer(Fail(503, kTooManyBodies), client);
  if (verdict.party.rank == Rank::kCustomer && !MakeRoomFor(verdict.party))
    return Answer(Fail(503, kTooManyRequests), client);
  client->handle = std::move(verdict.handle);
  client->party = std::move(verdict.party);
  client->connection.ExpectBody(std::move(head.body), head.asks_first);
}

// A body in chunks takes its room as it grows.
void HttpServer::ReadBody(uint64_t id, Client* client) {
  client->connection.ReadBody();
  if (client->connection.stage() == Stage::kClosed) return;
  net::HttpBody& body = client->connection.body();
  client->body_bytes = 0;
  if (const auto& flaw = body.flaw()) return Answer(Fail(flaw->status, flaw->why), client);
  if (!HasRoomForBody(client->party, body.announced_bytes()))
    return Answer(Fail(503, kTooManyBodies), client);
  client->body_bytes = body.announced_bytes();
  if (!body.complete()) return;
  client->request.body = body.Take();
  Post(id, client);
}

bool HttpServer::HasRoomForBody(const Party& party, size_t bytes) const {
  if (bytes <= kMaxBodyBytes) return true;
  const bool of_customer = party.rank == Rank::kCustomer;
  for (const auto& [id, each] : clients_) {
    if (of_customer ? each->party == party : each->party.rank != Rank::kCustomer)
      bytes += each->body_bytes;
  }
  return bytes <= (of_customer ? kTenantBodyBytes : 3 * kMaxPublishBodyBytes);
}

bool HttpServer::MakeRoomFor(const Party& customer) {
  struct Use {
    size_t requests = 0;
    uint64_t newest = 0;  // that does not run
  };
  std::map<std::string_view, Use> uses;
  size_t all = 0;
  for (const auto& [id, each] : clients_) {
    if (each->party.rank != Rank::kCustomer || each->connection.stage() == Stage::kFarewell)
      continue;
    Use& use = uses[each->party.name];
    ++use.requests;
    ++all;
    if (!each->running) use.newest = std::max(use.newest, id);
  }
  const size_t own = uses[customer.name].requests;
  if (own >= kTenantRequests) return false;
  if (all < kCustomerRequests) return true;
  const Use most = std::ranges::max_element(uses, {}, [](const auto& each) {
                     return each.second.requests;
                   })->second;
  if (most.requests <= own + 1) return false;
  turns_.Remove(most.newest) ? RefuseWaiting(most.newest) : Close(most.newest);
  return true;
}

void HttpServer::Post(uint64_t id, Client* client) {
  size_t jobs = 0;  // with this one
  size_t strangers = 0;
  for (const auto& [other, each] : clients_) {
    if (each->connection.stage() != Stage::kHandled) continue;
    if (each->party.rank != Rank::kCustomer) ++jobs;
    if (each->party.rank == Rank::kStranger) ++strangers;
  }
  const Rank rank = client->party.rank;
  if ((rank != Rank::kCustomer && jobs > kJobs) ||
      (rank == Rank::kStranger && strangers > kStrangersJobs))
    return Answer(Fail(503, kTooManyRequests), client);
  turns_.Add(client->party, id, now_());
}

void HttpServer::RunWaiting() {
  while (const std::optional<uint64_t> next = turns_.Next()) {
    Client& client = *clients_.at(*next);
    client.running = true;
    workers_->Post(
        {[this, id = *next, request = client.request, handle = std::move(client.handle)] {
          Response response = handle(request);
          Pack(request, &response);
          Finish(id, std::move(response));
        }});
  }
}

void HttpServer::RefuseWaiting(uint64_t id) {
  Answer(Fail(503, kTooManyRequests), clients_.at(id).get());
  Advance(id);
}

void HttpServer::Finish(uint64_t id, Response response) {
  {
    MutexLock lock(mutex_);
    done_.emplace_back(id, std::move(response));
  }
  loop_->Wake();
}

void HttpServer::Answer(Response response, Client* client) {
  {
    MutexLock lock(mutex_);
    ++figures_.answers[response.status];
  }
  client->connection.Answer(std::move(response), client->request.method == "HEAD", now_());
}

void HttpServer::TakeAnswers() {
  std::vector<std::pair<uint64_t, Response>> done;
  {
    MutexLock lock(mutex_);
    done.swap(done_);
  }
  for (auto& [id, response] : done) {
    Client* const client = clients_.at(id).get();
    client->running = false;
    turns_.OnDone(client->party);
    Answer(std::move(response), client);
    Advance(id);
  }
}

void HttpServer::CloseOverdue() {
  const TimeMs now = now_();
  for (const uint64_t id : turns_.RemoveOverdue(now))
    RefuseWaiting(id);
  std::vector<uint64_t> overdue;
  uint64_t unanswered = 0;
  for (const auto& [id, client] : clients_) {
    if (!client->connection.overdue(now)) continue;
    overdue.push_back(id);
    if (client->connection.stage() != Stage::kFarewell) ++unanswered;
  }
  for (const uint64_t id : overdue)
    Close(id);
  MutexLock lock(mutex_);
  figures_.overdue += unanswered;
}

void HttpServer::Close(uint64_t id) {
  const auto found = clients_.find(id);
  loop_->Remove(found->second->connection.fd());
  clients_.erase(found);
}

}  // namespace skein::admin

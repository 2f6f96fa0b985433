#include "tests/unit/shard/harness.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/base/check.h"
#include "broker/topology/route_order.h"

namespace skein::shard {

namespace {

class ScriptedExchange final : public auth::Exchange {
 public:
  ScriptedExchange(ScriptedAuthenticator* owner, auth::Authenticator::Done done)
      : owner_(*owner), done_(std::move(done)) {}
  auth::Decision Step(std::string_view data, const auth::Done&) override {
    return owner_.Judge(data, done_);
  }

 private:
  ScriptedAuthenticator& owner_;
  auth::Authenticator::Done done_;
};

}  // namespace

auth::Decision ScriptedAuthenticator::Judge(std::string_view data, const Done& done) {
  if (data == "ok") return auth::Decision::Allow({}, "bye");
  if (data == "no") return auth::Decision::Deny(mqtt::ReasonCode::kNotAuthorized, "said no");
  if (data != "later") return auth::Decision::Continue("again");
  answers.push_back(done);
  return auth::Decision::Pending();
}

auth::Decision ScriptedAuthenticator::Begin(const auth::ConnectRequest& request, const Done& done,
                                            std::unique_ptr<auth::Exchange>* exchange) {
  if (request.method == "M") {
    *exchange = std::make_unique<ScriptedExchange>(this, done);
    return Judge(request.data, done);
  }
  if (!request.method.empty())
    return auth::Decision::Deny(mqtt::ReasonCode::kBadAuthenticationMethod, "unknown method");
  if (request.user_name == "bad")
    return auth::Decision::Deny(mqtt::ReasonCode::kBadUserNameOrPassword, "bad password");
  if (request.user_name == "later") return Judge("later", done);
  auth::Grant grant;
  const std::string_view user = request.user_name.value_or("");
  grant.user_name = user;
  grant.superuser = user == "root";
  grant.proof = user.empty() ? 0 : 1;
  if (user == "token") {
    grant.rules = token_rules;
    grant.expires_at = token_expires_at;
  }
  if (user.starts_with("for-")) grant.client_id = user.substr(4);
  return auth::Decision::Allow(std::move(grant));
}

void Node::SetRules(std::shared_ptr<const auth::AccessRules> rules) {
  rules_ = std::move(rules);
  for (auto& core : cores_) {
    if (core == nullptr) continue;
    core->BeginTick(now_);
    core->SetRules(rules_);
  }
  Settle();
}

Node::Node(const NodeOptions& options) : options_(options) {
  disks_.assign(options_.nodes, 1);
  for (uint32_t p = 0; p < options_.partitions; ++p) {
    PlacedRow placed{p, {1, static_cast<NodeNumber>(p % options_.nodes), {}}, 1, {}, false};
    for (NodeNumber copy = 0; copy < options_.copies; ++copy)
      placed.wanted.push_back(static_cast<NodeNumber>((p + copy) % options_.nodes));
    for (const NodeNumber node : placed.wanted)
      placed.row.in_sync.push_back({node, 1});
    std::sort(placed.row.in_sync.begin(), placed.row.in_sync.end());
    placed_.push_back(std::move(placed));
  }
  if (!options_.placed.empty()) placed_ = options_.placed;
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    retained_.push_back(std::make_unique<storage::MemoryRetainedStore>(options.limits));
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    sys_.push_back(std::make_unique<SysTopics>());
  routes_.resize(options_.nodes);
  queues_.resize(options_.nodes);
  decided_.resize(options_.nodes);
  for (ShardId index = 0; index < shards(); ++index)
    stores_.push_back(std::make_unique<JournalStore>(options_.payloads));
  Start();
}

Node::~Node() = default;

void Node::Make(ShardId index, bool damaged) {
  stats_[index] = std::make_unique<ShardStats>();
  ShardOptions options;
  options.id = index % options_.shards;
  options.count = options_.shards;
  options.node = NodeOf(index);
  options.store = disks_[options.node];
  options.damaged = damaged;
  options.partitions = options_.partitions;
  options.min_copies = options_.min_copies;
  for (const PlacedRow& placed : placed_) {
    if (options_.nodes == 1) break;
    options.table.push_back({placed.since, placed.row.owner});
    if (!options_.fixed) options.rows.push_back(placed.row);
  }
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    options.members.push_back(node);
  options.limits = options_.limits;
  options.shares = options_.shares;
  options.topic_limits = options_.topic_limits;
  options.digest_interval_ms = options_.digest_interval_ms;
  options.node_name = "n" + std::to_string(options.node);
  options.presence = options_.presence;
  options.client_events = options_.client_events;
  options.listeners = {{"test", true}, {.name = "$connectors", .internal = true}};
  options.listeners[0].publish_rate = options_.publish_rate;
  options.listeners[0].publish_bytes = options_.publish_bytes;
  options.listeners[0].publish_patience_ms = options_.publish_patience_ms;
  options.listeners[0].total_publish_rate = options_.total_publish_rate;
  options.listeners[0].total = total_;
  Ports ports;
  ports.store = stores_[index].get();
  ports.retained = retained_[NodeOf(index)].get();
  ports.sys = sys_[NodeOf(index)].get();
  ports.authenticator = &authenticator_;
  ports.bans = options_.bans;
  ports.cluster_version = [this] { return options_.cluster_version; };
  if (!options_.fixed) ports.placement = this;
  if (options_.placement) ports.placement = options_.placement(options.node);
  if (!options.rows.empty()) ports.logs = stores_[index].get();
  ports.deposed = [this, node = options.node] { deposed_.push_back(node); };
  ports.routes = routes_[NodeOf(index)].get();
  ports.queues = queues_[NodeOf(index)].get();
  ports.wake = [this] { woken_ = true; };
  ports.traces = &traces_;
  ports.log = options_.log != nullptr ? options_.log : &log_;
  ports.stats = stats_[index].get();
  ports.wall_clock = [this] { return now_ + wall_ahead_; };
  ports.random = [this] { return random_ = random_ * 6364136223846793005u + 1442695040888963407u; };
  ports.peer = [](const Connection&) { return Peer{"peer", "192.0.2.7", nullptr}; };
  ports.auth_answer = [this, index](ConnectionSlot slot, uint32_t generation,
                                    auth::Decision decision) {
    cores_[index]->BeginTick(now_);
    cores_[index]->OnAuthDecision(slot, generation, decision);
  };
  if (options_.complete) options_.complete(&options, &ports);
  cores_[index] = std::make_unique<Core>(options, ports, now_);
  cores_[index]->SetQueueRules(queue_rules_);
}

void Node::Trace(const std::string& client_id, const std::string& filter) {
  SKEIN_CHECK(traces_.Add({client_id + filter, client_id, filter, now_ + 60'000}, now_).ok());
  for (auto& core : cores_) {
    if (core != nullptr) core->state().tracer.Set(traces_.Running(now_));
  }
}

void Node::Start() {
  cores_.clear();
  cores_.resize(shards());
  mail_.clear();
  mail_.resize(shards());
  streamed_ = std::make_unique<StreamedLinks>(
      options_.shards, options_.order_bug,
      [this](ShardAddress from, ShardAddress to, Mail mail) { OnRead(from, to, std::move(mail)); });
  stats_.clear();
  stats_.resize(shards());
  sees_.assign(options_.nodes, std::vector<bool>(options_.nodes, false));
  for (auto& routes : routes_)
    routes = std::make_unique<NodeRoutes>(options_.shards);
  for (auto& queues : queues_)
    queues = std::make_unique<NodeQueues>(options_.shards);
  for (ShardId index = 0; index < shards(); ++index) {
    mail_[index].resize(shards());
    Make(index);
  }
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    Load(node);
  for (NodeNumber a = 0; a < options_.nodes; ++a) {
    for (NodeNumber b = 0; b < a; ++b)
      Join(a, b);
  }
  const bool mail = std::exchange(mail_runs, true);
  Settle();
  mail_runs = mail;
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    FinishBoot(node);
}

int Node::Open(ShardId at, bool internal) {
  const int id = static_cast<int>(links_.size());
  cores_[at]->BeginTick(now_);
  auto login = internal
                   ? std::make_unique<auth::Decision>(auth::Decision::Allow({.superuser = true}))
                   : nullptr;
  const Connection& connection = cores_[at]->Accept(id, internal, now_, std::move(login));
  links_.push_back({at, connection.slot, connection.generation, true, true, {}, NodeOf(at)});
  return id;
}

Connection* Node::Find(int id) {
  const Link& l = link(id);
  if (!l.connected || !Alive(l.shard)) return nullptr;
  return cores_[l.shard]->state().connections.Find(l.slot, l.generation);
}

void Node::Feed(int id, std::string_view bytes) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  cores_[link(id).shard]->BeginTick(now_);
  cores_[link(id).shard]->Receive(*connection, bytes);
}

void Node::Drop(int id) {
  Connection* connection = Find(id);
  if (connection == nullptr) return;
  Core& core = *cores_[link(id).shard];
  core.BeginTick(now_);
  core.OnTransportClosed(*connection);
  core.state().MarkDirty(*connection);
}

void Node::SetReading(int id, bool reading) {
  link(id).reading = reading;
  Connection* connection = Find(id);
  if (connection != nullptr) cores_[link(id).shard]->state().MarkDirty(*connection);
}

void Node::MakeDurable(ShardId shard) {
  stores_[shard]->MakeDurable();
  cores_[shard]->OnStore();
}

void Node::TakeOutput(ShardId shard, Connection& connection, Link* link) {
  iovec parts[64];
  while (!connection.out.empty()) {
    const size_t count = connection.out.Gather(parts, 64);
    size_t bytes = 0;
    for (size_t i = 0; i < count; ++i) {
      link->output.append(static_cast<const char*>(parts[i].iov_base), parts[i].iov_len);
      bytes += parts[i].iov_len;
    }
    connection.out.Consume(cores_[shard]->state().chunks, bytes);
  }
}

void Node::MakeNodeDurable(NodeNumber node) {
  std::vector<JournalStore*> stores;
  for (ShardId i = 0; i < options_.shards; ++i)
    stores.push_back(stores_[static_cast<size_t>(First(node) + i)].get());
  JournalStore::MakeDurable(stores);
  for (ShardId i = 0; i < options_.shards; ++i)
    cores_[static_cast<size_t>(First(node) + i)]->OnStore();
}

// As ClientIo::Settle(); a client that reads closes as soon as it is told to go.
void Node::SettleConnection(ShardId shard, Connection& connection) {
  Core& core = *cores_[shard];
  if (connection.state == Connection::State::kMoved) return;
  Link& l = link(connection.fd);
  const bool had_output = !connection.out.empty();
  if (l.reading && connection.state != Connection::State::kDead) {
    TakeOutput(shard, connection, &l);
    if (connection.state == Connection::State::kLingering &&
        connection.linger_until <= core.state().durable)
      core.OnTransportClosed(connection);
  }
  if (connection.state == Connection::State::kDead) {
    // It has not been told that its DISCONNECT was heard.
    l.cut |= connection.linger_until > core.state().durable;
    l.connected = false;
    return core.Release(connection);
  }
  if (had_output && l.reading) core.Drained(connection);
}

void Node::Flush(ShardId shard) {
  Core& core = *cores_[shard];
  for (int round = 0; round < 4 && !core.state().out.dirty.empty(); ++round) {
    const std::vector<ConnectionSlot> dirty = std::exchange(core.state().out.dirty, {});
    for (const ConnectionSlot slot : dirty) {
      Connection& connection = core.state().connections[slot];
      connection.dirty = false;
      if (connection.state != Connection::State::kFree) SettleConnection(shard, connection);
    }
    core.Commit();
  }
}

void Node::Tick(ShardId shard) {
  Core& core = *cores_[shard];
  core.BeginTick(now_);
  core.Tick();
  core.Commit();
  if (disk_runs) MakeDurable(shard);
  for (Outputs::Move& move : std::exchange(core.state().out.moves, {})) {
    Connection& connection = core.state().connections[move.slot];
    auto moved = std::make_unique<MovedConnection>();
    moved->fd = connection.fd;
    moved->accepted_at = now_;
    moved->unread = std::move(move.unread);
    moved->login = std::move(move.login);
    Link& l = link(connection.fd);
    const ShardId target = IndexOf(move.target);
    // One that is relayed here goes to no third node.
    const bool may = NodeOf(target) == NodeOf(shard) || l.edge == NodeOf(shard);
    l.connected = false;
    l.moving = may;
    l.cut |= !may;
    core.Release(connection);
    if (!may) continue;
    if (options_.route_stream) {
      core.state().MailTo(move.target).emplace_back(std::move(moved));
    } else {
      mail_[shard][target].push_back(std::move(moved));
    }
  }
  Flush(shard);
  if (disk_runs) MakeDurable(shard);
  Flush(shard);
}

bool Node::MoveMail() {
  bool moved = false;
  for (ShardId from = 0; from < shards(); ++from) {
    if (!Alive(from)) continue;
    ShardState& state = cores_[from]->state();
    if (options_.route_stream && options_.order_bug != OrderBug::kAnyShardFirst)
      PutPartnersFirst(state.cluster, &state.out.addressed);
    for (const ShardAddress address : std::exchange(state.out.addressed, {})) {
      std::vector<Mail>& box = state.out.mail[address.index()];
      if (!box.empty()) Post(from, IndexOf(address), &box);
    }
    for (ShardId to = 0; to < shards(); ++to) {
      if (mail_runs && Alive(to)) moved |= DeliverAll(from, to, SIZE_MAX);
    }
  }
  if (mail_runs) moved |= streamed_->CarryAll();
  return moved;
}

void Node::Post(ShardId from, ShardId to, std::vector<Mail>* mail) {
  const NodeNumber a = NodeOf(from);
  const NodeNumber b = NodeOf(to);
  const bool linked = sees_[a][b] && sees_[b][a];
  if (options_.route_stream && a != b && linked)
    return streamed_->Send(AddressOf(from), AddressOf(to), mail);
  for (Mail& each : *mail)
    mail_[from][to].push_back(std::move(each));
  mail->clear();
  if (a != b && !linked) LoseMail(from, to);
}

// As PeerLinks::Deliver(): the shard that reads the connection handles its own mail at once.
void Node::OnRead(ShardAddress from, ShardAddress to, Mail mail) {
  mail_[IndexOf(from)][IndexOf(to)].push_back(std::move(mail));
  if (to.shard() == from.shard()) DeliverAll(IndexOf(from), IndexOf(to), SIZE_MAX);
}

bool Node::DeliverAll(ShardId from, ShardId to, size_t at_most) {
  if (mail_[from][to].empty()) return false;
  std::deque<Mail> box = std::exchange(mail_[from][to], {});
  for (; box.size() > at_most; box.pop_back())
    mail_[from][to].push_front(std::move(box.back()));
  cores_[to]->BeginTick(now_);
  for (Mail& mail : box) {
    if (NodeOf(from) != NodeOf(to)) Cross(from, &mail);
    if (on_mail && !on_mail(from, to, &mail)) continue;
    if (auto* moved = std::get_if<std::unique_ptr<MovedConnection>>(&mail)) {
      Adopt(to, std::move(*moved));
    } else {
      Hand(from, to, std::move(mail));
    }
  }
  return !box.empty();
}

// As Shard::OnPeerMail().
void Node::Hand(ShardId from, ShardId to, Mail mail) {
  cores_[to]->OnMail(AddressOf(from), std::move(mail));
  for (Outputs::Heard& heard : std::exchange(cores_[to]->state().out.heard, {}))
    mail_[IndexOf(heard.from)][First(NodeOf(to)) + heard.to].push_back(std::move(heard.mail));
}

void Node::DeliverMail(ShardId from, ShardId to, size_t at_most) {
  MoveMail();
  if (Alive(to)) DeliverAll(from, to, at_most);
}

void Node::Adopt(ShardId shard, std::unique_ptr<MovedConnection> moved) {
  Connection& connection = cores_[shard]->Accept(moved->fd, moved->listener, moved->accepted_at,
                                                 std::move(moved->login));
  Link& l = link(moved->fd);
  l.shard = shard;
  l.slot = connection.slot;
  l.generation = connection.generation;
  l.connected = true;
  l.moving = l.orphan = false;
  cores_[shard]->Receive(connection, moved->unread);
}

bool Node::Round() {
  bool more = false;
  for (ShardId shard = 0; shard < shards(); ++shard) {
    if (!Alive(shard)) continue;
    Tick(shard);
    more |= cores_[shard]->more_work() || !cores_[shard]->state().out.dirty.empty();
  }
  return std::exchange(woken_, false) || more;
}

// A real store wakes the shard.
bool Node::DiskIsBusy() const {
  if (!disk_runs) return false;
  for (ShardId shard = 0; shard < shards(); ++shard) {
    // A deposed shard takes nothing from its store any more.
    if (stores_[shard]->busy() && !(Alive(shard) && cores_[shard]->copies().deposed())) return true;
  }
  return false;
}

void Node::Step() {
  Round();
  MoveMail();
}

void Node::Step(ShardId shard) {
  if (Alive(shard)) Tick(shard);
  MoveMail();
}

void Node::Settle() {
  int rounds = 0;
  bool again = true;
  while (again) {
    SKEIN_CHECK(++rounds < kMaxRounds);
    const bool more = Round();
    again = MoveMail() || (more && work_runs) || DiskIsBusy();
    if (table_runs && !changes_.empty()) {
      TellTable();
      again = true;
    }
    if (options_.placement) continue;
    for (const NodeNumber node : TakeDeposed()) {
      if (!Lives(node)) continue;
      Kill(node);
      Revive(node);
      again = true;
    }
  }
}

void Node::Advance(TimeMs ms) {
  now_ += ms;
  Settle();
}

void Node::SetQueueRules(const QueueRules& rules) {
  queue_rules_ = rules;
  for (auto& core : cores_) {
    if (core != nullptr) core->SetQueueRules(rules);
  }
  Settle();
}

void Node::CloseAll(mqtt::ReasonCode reason) {
  for (auto& core : cores_) {
    if (core == nullptr) continue;
    core->BeginTick(now_);
    core->CloseAll(reason);
  }
}

void Node::Crash() {
  for (Link& l : links_)
    l.connected = false;
  authenticator_.answers.clear();
  for (auto& store : stores_)
    store->Crash();
  Start();
}

session::Session* Node::session(std::string_view client_id) {
  for (auto& core : cores_) {
    if (core == nullptr) continue;
    if (session::Session* found = core->state().sessions.Find(client_id)) return found;
  }
  return nullptr;
}

}  // namespace skein::shard

#include "tests/unit/shard/harness.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/base/check.h"
#include "broker/shard/route_sync/route_order.h"
#include "cluster/wire/records.h"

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
  if (!user.empty()) grant.credential = {auth::ProofOfAuthenticator("scripted"), grant.proof};
  if (user == "token") {
    grant.rules = token_rules;
    grant.expires_at = token_expires_at;
  }
  if (user == "watched")
    grant.watched = watched.emplace_back(std::make_shared<auth::WatchedLogin>());
  if (user.starts_with("for-")) grant.client_id = user.substr(4);
  return auth::Decision::Allow(std::move(grant));
}

void Node::SetRules(std::shared_ptr<const auth::AccessRules> rules) {
  rules_ = std::move(rules);
  for (ShardId index = 0; index < cores_.size(); ++index) {
    if (!Alive(index)) continue;
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->SetRules(rules_);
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
  processes_.resize(options_.nodes);
  decided_.resize(options_.nodes);
  for (ShardId index = 0; index < shards(); ++index)
    stores_.push_back(std::make_unique<JournalStore>(options_.payloads));
  Start();
}

Node::~Node() = default;

ShardOptions Node::OptionsOf(ShardId index) const {
  ShardOptions options;
  options.id = index % options_.shards;
  options.count = options_.shards;
  options.node = NodeOf(index);
  options.store = disks_[options.node];
  options.partitions = options_.partitions;
  options.site = SiteOf(options.node);
  options.copies = options_.copies;
  options.min_copies = options_.min_copies;
  for (const PlacedRow& placed : placed_) {
    if (options_.nodes == 1) break;
    options.table.push_back({placed.since, placed.row.owner});
    if (!options_.fixed) options.rows.push_back(placed.row);
  }
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    options.members.push_back(node);
  static_cast<Definitions&>(options) = definitions_;
  options.shares = options_.shares;
  options.digest_interval_ms = options_.digest_interval_ms;
  options.node_name = "n" + std::to_string(options.node);
  options.keep_connections = options_.keep_connections;
  options.table_slice = options_.table_slice;
  // The nodes differ in which routes are keyed.
  options.route_texts_per_shape = options.node % 3;
  options.drain_rate = options_.drain_rate;
  options.move_wait_ms = options_.move_wait_ms;
  options.hold_wills_ms = options_.hold_wills_ms;
  options.defer_acks_ms = options_.defer_acks_ms;
  options.vary_packet_ids = options_.vary_packet_ids;
  options.client_events = options_.client_events;
  options.listeners = {{"test", true}, {.name = "$connectors", .internal = true}};
  options.listeners[0].publish_rate = options_.publish_rate;
  options.listeners[0].publish_bytes = options_.publish_bytes;
  options.listeners[0].publish_patience_ms = options_.publish_patience_ms;
  options.listeners[0].total_publish_rate = options_.total_publish_rate;
  options.listeners[0].total = total_;
  // With a membership core a node waits for its peers' routes as long as it takes.
  if (options_.placement) options.join_timeout_ms = kNever / 2;
  return options;
}

Ports Node::PortsOf(ShardId index) {
  const NodeNumber node = NodeOf(index);
  Process& process = *processes_[node];
  Ports ports;
  ports.sockets = sockets_.PortOf(index);
  ports.listeners = &process.listeners;
  ports.progress = &process.progress;
  ports.refuse_peer = [this](ShardAddress /*from*/, const std::string& why) {
    SKEIN_CHECK(on_refusal != nullptr) << why;
    on_refusal(why);
  };
  ports.store = stores_[index].get();
  ports.retained = retained_[NodeOf(index)].get();
  ports.sys = sys_[NodeOf(index)].get();
  ports.authenticator = &authenticator_;
  ports.bans = options_.bans;
  ports.cluster_version = [this] { return options_.cluster_version; };
  if (!options_.fixed) ports.placement = this;
  if (options_.placement) ports.placement = options_.placement(node);
  if (options_.nodes > 1 && !options_.fixed) ports.logs = stores_[index].get();
  ports.deposed = [this, node] { deposed_.push_back(node); };
  ports.routes = &process.routes;
  ports.queues = &process.queues;
  ports.connector_queues = &process.connector_queues;
  ports.wake = [this] { woken_ = true; };
  ports.traces = &traces_;
  ports.log = options_.log != nullptr ? options_.log : &log_;
  ports.stats = stats_[index].get();
  ports.wall_clock = [this, index] { return ClockOf(index) + wall_ahead_; };
  ports.random = [this] { return random_ = random_ * 6364136223846793005u + 1442695040888963407u; };
  ports.auth_answer = [this, index](ConnectionSlot slot, uint32_t generation,
                                    auth::Decision decision) {
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->OnAuthDecision(slot, generation, decision);
  };
  return ports;
}

void Node::Make(ShardId index, bool damaged) {
  stats_[index] = std::make_unique<ShardStats>();
  ShardOptions options = OptionsOf(index);
  options.damaged = damaged;
  Ports ports = PortsOf(index);
  if (options_.complete) options_.complete(&options, &ports);
  cores_[index] = std::make_unique<Core>(options, ports, ClockOf(index));
}

void Node::Trace(const std::string& client_id, const std::string& filter) {
  SKEIN_CHECK(traces_.Add({client_id + filter, client_id, filter, now_ + 60'000}, now_).ok());
  for (auto& core : cores_) {
    if (core != nullptr) core->state().tracing.Set(traces_.Running(now_));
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
  for (auto& process : processes_)
    process = std::make_unique<Process>(options_.shards);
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
  const int id = sockets_.Open(NodeOf(at));
  clients::Clients& clients = cores_[at]->clients();
  cores_[at]->BeginTick(ClockOf(at));
  if (internal) {
    clients.OpenConnector(id);
  } else if (clients.shedder().Admit({0, sockets_.PortOf(at)->PeerOf(id), id})) {
    clients.io().Open(id, nullptr, 0, ClockOf(at));
  } else {
    sockets_.PortOf(at)->Close(id);
  }
  return id;
}

Connection* Node::Find(int id) {
  const Link& l = link(id);
  if (!l.tag || clients::SourceOf(*l.tag) != clients::EventSource::kClient) return nullptr;
  return &cores_[l.shard]->state().connections[static_cast<ConnectionSlot>(*l.tag)];
}

void Node::Poll(int id) {
  const std::optional<clients::SocketEvents> events = sockets_.EventsOf(id);
  if (!events) return;
  const Link& l = link(id);
  sockets_.Touch(id);  // it may last
  cores_[l.shard]->BeginTick(ClockOf(l.shard));
  cores_[l.shard]->OnSocket(*l.tag, *events);
}

void Node::Feed(int id, std::string_view bytes) {
  if (!link(id).open || link(id).input_ended) return;
  link(id).input += bytes;
  Poll(id);
}

void Node::Close(int id) {
  link(id).cut |= std::exchange(link(id).connected, false);
  link(id).input_ended = true;
  Poll(id);
}

void Node::Drop(int id) {
  link(id).reset = true;
  Close(id);
}

void Node::SetReading(int id, bool reading) {
  Link& l = link(id);
  l.reading = reading;
  l.input_ended |= reading && !l.connected && l.closes_when_told;
  sockets_.Touch(id);
}

void Node::MakeDurable(ShardId shard) {
  stores_[shard]->MakeDurable();
  cores_[shard]->OnStore();
}

void Node::MakeNodeDurable(NodeNumber node) {
  std::vector<JournalStore*> stores;
  for (ShardId i = 0; i < options_.shards; ++i)
    stores.push_back(stores_[static_cast<size_t>(First(node) + i)].get());
  JournalStore::MakeDurable(stores);
  for (ShardId i = 0; i < options_.shards; ++i)
    cores_[static_cast<size_t>(First(node) + i)]->OnStore();
}

void Node::Tick(ShardId shard) {
  Core& core = *cores_[shard];
  core.BeginTick(ClockOf(shard));
  for (const int id : sockets_.TakeTouched(shard)) {
    if (link(id).shard == shard) Poll(id);
  }
  core.clients().io().ReadAgain();
  core.Tick();
  core.CarryOut();
  for (int syncs = 0; syncs < 2 && disk_runs; ++syncs) {
    MakeDurable(shard);
    core.CarryOut();
  }
  core.OnMailSent(/*congested=*/false);
}

bool Node::MoveMail() {
  bool moved = false;
  for (ShardId from = 0; from < shards(); ++from) {
    if (!Alive(from)) continue;
    ShardState& state = cores_[from]->state();
    if (!mail_runs && state.mail.addressed.empty())
      continue;  // a large cluster has many such calls
    if (options_.route_stream && options_.order_bug != OrderBug::kAnyShardFirst)
      routes::PutPartnersFirst(state.cluster, &state.mail.addressed);
    for (const ShardAddress address : std::exchange(state.mail.addressed, {})) {
      std::vector<Mail>& box = state.mail.boxes[address.index()];
      if (!box.empty()) Post(from, IndexOf(address), &box);
    }
    for (ShardId to = 0; mail_runs && to < shards(); ++to) {
      if (Alive(to)) moved |= DeliverAll(from, to, SIZE_MAX);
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
  for (Mail& each : *mail) {
    if (a == b || linked) Enqueue(from, to, std::move(each));
  }
  mail->clear();
  if (a != b && !linked) LoseMail(from, to);
}

void Node::Enqueue(ShardId from, ShardId to, Mail mail) {
  if (NodeOf(from) == NodeOf(to)) return mail_[from][to].push_back({std::move(mail)});
  if (const std::optional<size_t> size = RecodeRoute(options_.partitions, &mail))
    return mail_[from][to].push_back({std::move(mail), *size});
  std::string bytes;
  SharedMessages shared;
  cluster::EncodeRecord(&mail, 0, ClockOf(from), nullptr, &bytes);
  ShardId shard = 0;
  std::string why;
  const Decoded verdict =
      cluster::DecodeRecord(std::string_view(bytes).substr(sizeof(uint32_t)), NodeOf(from),
                            options_.partitions, ClockOf(to), &shared, &shard, &mail, &why);
  SKEIN_CHECK(verdict == Decoded::kOk) << why;
  mail_[from][to].push_back({std::move(mail), bytes.size()});
}

// As PeerLinks::Deliver(): the shard that reads the connection handles its own mail at once.
void Node::OnRead(ShardAddress from, ShardAddress to, Mail mail) {
  Enqueue(IndexOf(from), IndexOf(to), std::move(mail));
  if (to.shard() == from.shard()) DeliverAll(IndexOf(from), IndexOf(to), SIZE_MAX);
}

bool Node::DeliverAll(ShardId from, ShardId to, size_t at_most) {
  if (mail_[from][to].empty()) return false;
  std::deque<Letter> box = std::exchange(mail_[from][to], {});
  for (; box.size() > at_most; box.pop_back())
    mail_[from][to].push_front(std::move(box.back()));
  cores_[to]->BeginTick(ClockOf(to));
  for (Letter& letter : box) {
    if (!on_mail || on_mail(from, to, &letter.mail)) Hand(from, to, std::move(letter.mail));
  }
  return !box.empty();
}

// As Shard::OnPeerMail().
void Node::Hand(ShardId from, ShardId to, Mail mail) {
  cores_[to]->OnMail(AddressOf(from), std::move(mail));
  for (Postbox::Heard& heard : std::exchange(cores_[to]->state().mail.heard, {}))
    mail_[IndexOf(heard.from)][First(NodeOf(to)) + heard.to].push_back({std::move(heard.mail)});
}

size_t Node::WaitingBytes(ShardId from, ShardId to) const {
  size_t bytes = 0;
  for (const Letter& letter : mail_[from][to])
    bytes += letter.bytes;
  return bytes;
}

void Node::DeliverBytes(ShardId from, ShardId to, int64_t* credit) {
  size_t letters = 0;
  for (; letters < mail_[from][to].size() && *credit > 0; ++letters)
    *credit -= static_cast<int64_t>(mail_[from][to][letters].bytes);
  DeliverMail(from, to, letters);
}

void Node::DeliverMail(ShardId from, ShardId to, size_t at_most) {
  MoveMail();
  if (Alive(to)) DeliverAll(from, to, at_most);
}

bool Node::Round() {
  bool more = false;
  for (ShardId shard = 0; shard < shards(); ++shard) {
    if (!Alive(shard)) continue;
    Tick(shard);
    more |= cores_[shard]->more_work() || sockets_.any_touched(shard);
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
  Redefine([&rules](Definitions* definitions) { definitions->queue_rules = rules; });
}

void Node::Redefine(const std::function<void(Definitions*)>& change) {
  change(&definitions_);
  for (NodeNumber node = 0; node < nodes(); ++node)
    AdoptDefinitions(node);
  Settle();
}

void Node::Stop() {
  for (NodeNumber node = 0; node < options_.nodes; ++node) {
    if (Lives(node)) Stop(node);
  }
}

void Node::Stop(NodeNumber node) {
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->BeginStop();
  }
}

void Node::Crash() {
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    sockets_.CloseAllAt(node);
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

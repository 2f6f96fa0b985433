#include "broker/catalog/keeper/catalog_keeper.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/catalog/catalog.h"
#include "broker/catalog/keeper/catalog_feed.h"
#include "broker/catalog/keeper/catalog_owner.h"
#include "broker/catalog/keeper/catalog_proposals.h"
#include "broker/catalog/keeper/catalog_requests.h"
#include "broker/catalog/keeper/stored_table.h"

namespace skein::catalog {
namespace {

constexpr std::atomic<bool> kNeverAsked{false};
// Poll interval while a request, a proposal or a change of owner can end without an event.
constexpr TimeMs kCatalogPollMs = 50;

}  // namespace

class CatalogKeeper::Work
    : private shard::Uses<shard::Env, shard::ClusterMap, shard::Journal, shard::Postbox> {
 public:
  explicit Work(Uses uses)
      : Uses(uses),
        catalog_(*env_.ports.catalog),
        disk_(uses, session::kNodeEntries),
        peers_(uses),
        feed_(uses, &history_, &peers_),
        owner_(uses, &history_, &peers_, &feed_),
        requests_(uses, &peers_),
        proposals_(uses, &history_, &peers_, &requests_) {}
  Work(const Work&) = delete;
  Work& operator=(const Work&) = delete;
  ~Work() = default;

  void Load() { disk_.Load({}); }
  bool loaded() const { return loaded_; }
  void Begin() { begun_ = true; }
  bool IsBehind() const {
    return enabled() && !current() &&
           (!peers_.AllLinkedHaveReported() ||
            peers_.NewestBeyond(published_.value_or(Position())) != shard::kNoNode);
  }
  void Abandon() {
    requests_.Abandon();
    proposals_.Abandon();
  }

  void OnLink(shard::NodeNumber peer) {
    peers_.OnLink(peer);
    feed_.OnLink(peer);
    requests_.OnLink(peer);
    linked_.insert(peer);
  }
  void On(shard::NodeNumber from, Message message);
  bool Run();
  bool busy() const { return disk_.busy() || owner_.busy() || proposals_.busy(); }
  TimeMs next_at() const { return next_at_; }

 private:
  bool enabled() const { return loaded_ && env_.ClusterVersion() >= kEntriesVersion; }
  bool current() const { return caught_up_ && env_.now < lease_until_; }
  void DispatchPages();
  void DispatchSubmissions();
  void FollowLease();
  bool Advance();
  void Publish();
  bool Save();
  void SendProposals();

  Catalog& catalog_;
  History history_;
  StoredTable disk_;
  CatalogPeers peers_;
  CatalogFeed feed_;
  CatalogOwner owner_;
  CatalogRequests requests_;
  CatalogProposals proposals_;
  bool loaded_ = false;
  bool begun_ = false;
  // The table is current while caught_up_ is set and the lease lasts. The lease's end clears it.
  bool caught_up_ = false;
  TimeMs lease_until_ = 0;
  std::optional<Position> published_;
  std::vector<Write> overlay_;          // the proposals' writes, as last published
  std::set<shard::NodeNumber> linked_;  // newly linked peers, yet to be sent the proposals
  TimeMs next_at_ = kNever;
};

// Requests go only to nodes that have sent a Report, and only enabled() nodes send one.
void CatalogKeeper::Work::On(shard::NodeNumber from, Message message) {
  if (const auto* const report = std::get_if<Report>(&message)) return peers_.On(from, *report);
  if (!enabled()) return;
  if (const auto* const fetch = std::get_if<Fetch>(&message)) {
    feed_.On(from, *fetch, current());
  } else if (auto* const part = std::get_if<Part>(&message)) {
    caught_up_ |= feed_.On(from, std::move(*part));
  } else if (auto* const request = std::get_if<Request>(&message)) {
    owner_.On(from, std::move(*request));
  } else if (auto* const reply = std::get_if<Reply>(&message)) {
    requests_.On(from, std::move(*reply));
  } else {
    proposals_.On(std::get<std::vector<Proposal>>(message));
  }
}

bool CatalogKeeper::Work::Run() {
  const session::Lsn last = journal_.last();
  DispatchPages();
  DispatchSubmissions();
  bool more = false;
  if (enabled()) {
    more = Advance();
  } else if (loaded_) {
    Publish();
  }
  next_at_ = catalog_.AnswerWaiters();
  if (enabled() && (!requests_.idle() || !proposals_.idle() || owner_.unsettled()))
    next_at_ = std::min(next_at_, env_.now + kCatalogPollMs);
  return more || journal_.last() != last;
}

void CatalogKeeper::Work::DispatchPages() {
  std::vector<session::EntryPage> pages;
  journal_.store().TakeEntries(&pages);
  for (session::EntryPage& page : pages) {
    if (page.partition == session::kNodeEntries) {
      disk_.OnPage(std::move(page));
    } else {
      owner_.OnPage(std::move(page));
    }
  }
  if (loaded_ || !disk_.loaded()) return;
  loaded_ = true;
  history_.Replace(disk_.table());
  proposals_.Restore(disk_.TakeProposals());
  if (history_.position().revision > 0)
    env_.Log(LogLevel::kInfo, "catalog.loaded", {{"revision", history_.position().revision}});
}

void CatalogKeeper::Work::DispatchSubmissions() {
  using Result = Outcome::Result;
  for (auto& [batch, done] : catalog_.TakeSubmissions()) {
    if (env_.ClusterVersion() < kEntriesVersion) {
      done({Result::kNotEnabled,
            absl::FailedPreconditionError("this needs cluster version 2: upgrade and start all "
                                          "nodes, then run `skeinmqctl cluster finalize`")});
    } else if (!loaded_) {
      done(
          {Result::kUnavailable, absl::UnavailableError("the node is reading its catalog; retry")});
    } else if (batch.provisional) {
      proposals_.Submit(batch, std::move(done));
    } else {
      requests_.Submit(std::move(batch), std::move(done));
    }
  }
}

// Without a coordinator no change is confirmed without this node, so its lease does not end.
void CatalogKeeper::Work::FollowLease() {
  if (env_.now >= lease_until_) {
    caught_up_ = false;
    feed_.Doubt();
  }
  const TimeMs until = cluster_.confirmed_until();
  const bool unheard = env_.options.lease_ms != 0 && until == kNever;
  lease_until_ = !begun_ || unheard ? 0 : until;
}

// The order matters: the table is published before it counts as current, and before a writer or a
// peer is told that this node has it.
bool CatalogKeeper::Work::Advance() {
  peers_.Observe();
  FollowLease();
  const bool leased = env_.now < lease_until_;
  const bool led = owner_.leads();
  bool more = owner_.Run({leased, caught_up_});
  if (owner_.leads()) {
    caught_up_ = leased;
  } else {
    // The owner has stepped down for a newer table, which it missed because of a restore.
    if (led && cluster_.IsMine(kCatalogPartition)) caught_up_ = false;
    feed_.Follow(leased && !caught_up_);
  }
  Publish();
  more |= Save();
  catalog_.SetCurrentUntil(caught_up_ ? lease_until_ : 0);
  const Report* const newest = peers_.ReportOf(peers_.NewestBeyond(history_.position()));
  catalog_.SetNewestRevision((newest != nullptr ? newest->position : history_.position()).revision);
  const Report own{history_.position(), disk_.saved(), owner_.leads(), current(),
                   env_.options.lease_ms};
  peers_.Announce(own);
  SendProposals();
  proposals_.Run(own.current);
  requests_.Run(own);
  return more || proposals_.changed();
}

void CatalogKeeper::Work::Publish() {
  const bool proposals_changed = proposals_.Prune();
  if (published_ == history_.position() && !proposals_changed) return;
  const auto steps = published_ ? history_.Since(*published_) : std::nullopt;
  published_ = history_.position();
  std::vector<Write> proposed = std::exchange(overlay_, proposals_.Overlay());
  const Table table = history_.table().With(overlay_, *published_);
  if (!steps) return catalog_.Replace(table);
  std::vector<Write> writes;
  for (const Step* const step : *steps)
    writes.insert(writes.end(), step->writes.begin(), step->writes.end());
  // For each key that a proposal overrides or used to override, publish its present value.
  proposed.insert(proposed.end(), overlay_.begin(), overlay_.end());
  for (const Write& each : proposed) {
    Write& write = writes.emplace_back(Write{each.kind, each.key, std::nullopt});
    if (const std::optional<Entry> entry = table.Find(each.kind, each.key))
      write = {each.kind, each.key, std::string(entry->value), entry->revision, entry->created};
  }
  catalog_.Publish(table, writes);
}

bool CatalogKeeper::Work::Save() {
  if (disk_.idle() && disk_.table().position() != history_.position()) {
    if (const auto steps = history_.Since(disk_.table().position())) {
      for (const Step* const step : *steps)
        disk_.Append(*step, history_.table());
    } else {
      disk_.Rewrite(history_.table());
    }
  }
  return disk_.Run();
}

void CatalogKeeper::Work::SendProposals() {
  std::erase_if(linked_, [this](shard::NodeNumber peer) {
    if (peers_.ReportOf(peer) == nullptr) return false;
    proposals_.SendOpen(peer);
    return true;
  });
}

CatalogKeeper::CatalogKeeper(Uses uses) : Uses(uses), asked_(&kNeverAsked) {
  if (env_.options.id != 0 || env_.ports.catalog == nullptr) return;
  work_ = std::make_unique<Work>(uses);
  asked_ = &env_.ports.catalog->asked();
}

CatalogKeeper::~CatalogKeeper() = default;

void CatalogKeeper::OnStart() {
  if (work_ != nullptr) work_->Load();
  Check();
}

bool CatalogKeeper::loaded() const {
  return work_ == nullptr || work_->loaded();
}

void CatalogKeeper::OnRecovered() {
  if (work_ != nullptr) work_->Begin();
  Check();
}

bool CatalogKeeper::IsBehind() const {
  return work_ != nullptr && work_->IsBehind();
}

void CatalogKeeper::Stop() {
  if (work_ != nullptr) work_->Abandon();
}

void CatalogKeeper::OnLink(shard::NodeNumber peer) {
  if (work_ != nullptr) work_->OnLink(peer);
  Check();
}

void CatalogKeeper::OnMail(shard::ShardAddress from, const shard::CatalogMail& mail) {
  if (work_ == nullptr) return;
  std::optional<Message> message = DecodeMail(mail.bytes);
  if (!message) return env_.Log(LogLevel::kError, "catalog.bad_mail", {{"node", from.node()}});
  work_->On(from.node(), *std::move(message));
  Check();
}

bool CatalogKeeper::Run() {
  const bool more = work_->Run();
  next_at_ = work_->next_at();
  run_at_ = more || work_->busy() ? 0 : next_at_;
  return more;
}

}  // namespace skein::catalog

#include "broker/shard/catalog/catalog_keeper.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"

namespace skein::catalog {
namespace {

constexpr std::atomic<bool> kNeverAsked{false};
// Poll interval while a request, a proposal or a change of owner can end without an event.
constexpr TimeMs kCatalogPollMs = 50;

}  // namespace

CatalogKeeper::CatalogKeeper(Uses uses)
    : Uses(uses),
      catalog_(env_.options.id == 0 ? env_.ports.catalog : nullptr),
      asked_(catalog_ == nullptr ? &kNeverAsked : &catalog_->asked()),
      disk_(uses, session::kNodeEntries),
      peers_(uses),
      feed_(uses, &history_, &peers_),
      owner_(uses, &history_, &peers_, &feed_),
      requests_(uses, &history_, &peers_),
      proposals_(uses, &history_, &peers_, &requests_) {}

void CatalogKeeper::OnStart() {
  if (catalog_ != nullptr) disk_.Load({});
  Check();
}

void CatalogKeeper::OnRecovered() {
  begun_ = true;
  Check();
}

bool CatalogKeeper::IsBehind() const {
  return loaded_ && !current() &&
         (!peers_.AllLinkedHaveReported() ||
          peers_.NewestBeyond(published_.value_or(Position())) != shard::kNoNode);
}

void CatalogKeeper::Stop() {
  requests_.Abandon();
  proposals_.Abandon();
}

void CatalogKeeper::OnLink(shard::NodeNumber peer) {
  if (catalog_ == nullptr) return;
  peers_.OnLink(peer);
  feed_.OnLink(peer);
  requests_.OnLink(peer);
  linked_.insert(peer);
  Check();
}

void CatalogKeeper::OnMail(shard::ShardAddress from, const shard::CatalogMail& mail) {
  if (catalog_ == nullptr) return;
  std::optional<Message> message = DecodeMail(mail.bytes);
  if (!message) return env_.Log(LogLevel::kError, "catalog.bad_mail", {{"node", from.node()}});
  On(from.node(), *std::move(message));
  Check();
}

// Requests go only to nodes that have sent a Report, and only loaded nodes send one.
void CatalogKeeper::On(shard::NodeNumber from, Message message) {
  if (const auto* const report = std::get_if<Report>(&message)) return peers_.On(from, *report);
  if (!loaded_) return;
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

bool CatalogKeeper::Run() {
  const session::Lsn last = journal_.last();
  DispatchPages();
  DispatchSubmissions();
  bool more = loaded_ && Advance();
  next_at_ = catalog_->AnswerWaiters();
  if (loaded_ && (!requests_.idle() || !proposals_.idle() || owner_.unsettled()))
    next_at_ = std::min(next_at_, env_.now + kCatalogPollMs);
  more |= journal_.last() != last;
  run_at_ = more || disk_.busy() || owner_.busy() || proposals_.busy() ? 0 : next_at_;
  return more;
}

void CatalogKeeper::DispatchPages() {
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

void CatalogKeeper::DispatchSubmissions() {
  using Result = Outcome::Result;
  for (auto& [batch, done] : catalog_->TakeSubmissions()) {
    if (env_.ClusterVersion() < batch.cluster_version) {
      done({Result::kRejected,
            absl::FailedPreconditionError(absl::StrCat(
                "this needs cluster version ", batch.cluster_version,
                ": upgrade and start all nodes, then run `skeinmqctl cluster finalize`"))});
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
void CatalogKeeper::FollowLease() {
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
bool CatalogKeeper::Advance() {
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
  catalog_->SetCurrentUntil(caught_up_ ? lease_until_ : 0);
  const Report* const newest = peers_.ReportOf(peers_.NewestBeyond(history_.position()));
  catalog_->SetNewestRevision(
      (newest != nullptr ? newest->position : history_.position()).revision);
  const Report own{history_.position(), disk_.saved(), owner_.leads(), current(),
                   env_.options.lease_ms};
  peers_.Announce(own);
  SendProposals();
  proposals_.Run(own.current);
  requests_.Run(own);
  return more || proposals_.changed();
}

void CatalogKeeper::Publish() {
  const bool proposals_changed = proposals_.Prune();
  if (published_ == history_.position() && !proposals_changed) return;
  const auto steps = published_ ? history_.Since(*published_) : std::nullopt;
  published_ = history_.position();
  std::vector<Write> proposed = std::exchange(overlay_, proposals_.Overlay());
  const Table table = history_.table().With(overlay_, *published_);
  if (!steps) return catalog_->Replace(table);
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
  catalog_->Publish(table, writes);
}

bool CatalogKeeper::Save() {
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

void CatalogKeeper::SendProposals() {
  std::erase_if(linked_, [this](shard::NodeNumber peer) {
    if (peers_.ReportOf(peer) == nullptr) return false;
    proposals_.SendOpen(peer);
    return true;
  });
}

}  // namespace skein::catalog

#include "broker/shard/catalog/catalog_feed.h"

#include <utility>

namespace skein::catalog {

void CatalogFeed::OnLink(shard::NodeNumber peer) {
  going_.erase(peer);
  if (peer != source_) return;
  source_ = shard::kNoNode;
  coming_ = {};
}

// --- as the source ---

void CatalogFeed::On(shard::NodeNumber from, const Fetch& fetch, bool current) {
  Part part;
  Position reached = fetch.have;
  const auto steps = history_.Since(fetch.have);
  if (!fetch.more) going_.erase(from);
  if (steps && !fetch.more) {
    for (size_t i = 0, bytes = 0; i < steps->size() && bytes < kPartBytes; ++i) {
      bytes += part.steps.emplace_back(*(*steps)[i]).bytes();
      reached = part.steps.back().to;
    }
  } else {
    part = NextOfSnapshot(from);
    reached = part.steps.front().to;
  }
  part.vouched = current && !part.more && reached == history_.position();
  peers_.Send(from, std::move(part));
}

Part CatalogFeed::NextOfSnapshot(shard::NodeNumber to) {
  Snapshot& snapshot = going_.try_emplace(to, Snapshot{history_.table()}).first->second;
  Part part{{{snapshot.table.position(), {}}}, /*snapshot=*/true};
  part.more = snapshot.table.Diff({}, kPartBytes, &snapshot.cursor, &part.steps.front().writes);
  if (!part.more) going_.erase(to);
  return part;
}

// --- as the follower ---

shard::NodeNumber CatalogFeed::ChooseSource(bool wants_vouch) const {
  const Position own = history_.position();
  const shard::NodeNumber owner = cluster_.OwnerOf(kCatalogPartition);
  if (const Report* const report = peers_.ReportOf(owner); report != nullptr && report->leads) {
    if (own.IsNewerThan(report->position)) return shard::kNoNode;  // the owner will fetch from us
    return report->position != own || (wants_vouch && report->current) ? owner : shard::kNoNode;
  }
  const shard::NodeNumber newest = peers_.NewestBeyond(own);
  return newest != shard::kNoNode || !wants_vouch ? newest : peers_.CurrentAt(own);
}

void CatalogFeed::Follow(bool wants_vouch) {
  if (fetching()) return;
  source_ = ChooseSource(wants_vouch);
  if (!fetching()) return;
  had_ = history_.position();
  wants_vouch_ = wants_vouch;
  peers_.Send(source_, Fetch{had_});
}

bool CatalogFeed::On(shard::NodeNumber from, Part part) {
  if (from != source_) return false;
  const bool taken = part.snapshot ? ApplySnapshot(from, part) : ApplySteps(&part);
  if (part.snapshot && part.more) {
    peers_.Send(from, Fetch{had_, /*more=*/true});
    return false;
  }
  source_ = shard::kNoNode;
  return taken && part.vouched && wants_vouch_;
}

bool CatalogFeed::ApplySteps(Part* part) {
  if (history_.position() != had_) return false;
  for (Step& step : part->steps) {
    if (step.to.revision != history_.position().revision + 1) return false;
    Table after = history_.table().With(step.writes, step.to);
    history_.Add(std::move(step), std::move(after));
  }
  return true;
}

bool CatalogFeed::ApplySnapshot(shard::NodeNumber from, const Part& part) {
  coming_ = coming_.With(part.steps.front().writes, part.steps.front().to);
  if (part.more) return false;
  Table whole = std::exchange(coming_, {});
  const Position own = history_.position();
  if (own.IsNewerThan(whole.position())) return false;
  // A higher local revision belongs to an abandoned history: the cluster resumed an older table.
  if (own.revision > whole.revision()) {
    env_.Log(LogLevel::kError, "catalog.diverged",
             {{"revision", whole.revision()}, {"discarded", own.revision}});
  }
  env_.Log(LogLevel::kInfo, "catalog.replaced",
           {{"node", from}, {"revision", whole.revision()}, {"before", own.revision}});
  history_.Replace(std::move(whole));
  return true;
}

}  // namespace skein::catalog

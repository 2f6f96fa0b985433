#include "broker/shard/catalog/catalog_proposals.h"

#include <iterator>

#include "absl/algorithm/container.h"
#include "broker/base/check.h"

namespace skein::catalog {
namespace {

// Size limit of one batch, and of one mail.
constexpr size_t kProposalBytesAtOnce = 128 * 1'024;

size_t ProposalBytes(const Proposal& proposal) {
  const Change& change = proposal.change;
  return sizeof proposal + change.key.size() + (change.value ? change.value->size() : 0);
}

}  // namespace

// --- receiving proposals ---

void CatalogProposals::Restore(const std::vector<session::StoredEntry>& stored) {
  for (const session::StoredEntry& entry : stored) {
    const std::optional<Proposal> proposal = DecodeProposal(entry.value);
    SKEIN_CHECK(proposal.has_value()) << "a provisional change of the catalog cannot be read";
    open_[{proposal->change.kind, proposal->change.key}].push_back(*proposal);
    changed_ = true;
  }
}

void CatalogProposals::Submit(const Batch& batch, CatalogRequests::Done done) {
  if (open_.size() + batch.changes.size() > kMaxOpen) {
    return done({Outcome::Result::kUnavailable,
                 absl::UnavailableError("too many changes wait for the catalog to have an owner; "
                                        "see `skeinmqctl cluster status`")});
  }
  std::vector<Proposal> added;
  for (const Change& change : batch.changes) {
    Proposal proposal{change.once != 0 ? change.once : env_.ports.random(), change};
    if (!change.value) {
      const auto seen = history_.table().Find(change.kind, change.key);
      proposal.change.expect = seen ? seen->revision : kAbsent;
    }
    const auto earlier = open_.find({change.kind, change.key});
    if (change.once == 0 && earlier != open_.end()) {
      for (const Proposal& each : earlier->second) {
        proposal.supersedes.push_back(each.id);
        absl::c_copy(each.supersedes, std::back_inserter(proposal.supersedes));
      }
    }
    if (Add(proposal)) added.push_back(std::move(proposal));
  }
  for (const shard::ShardAddress partner : cluster_.partners()) {
    if (peers_.ReportOf(partner.node()) != nullptr) Send(partner.node(), added);
  }
  Answer& answer =
      answers_.emplace_back(Answer{std::move(done), journal_.last(), env_.now + kCommitMs});
  for (const Proposal& proposal : added)
    answer.ids.push_back(proposal.id);
}

void CatalogProposals::On(const std::vector<Proposal>& proposals) {
  for (const Proposal& proposal : proposals)
    Add(proposal);
}

bool CatalogProposals::Add(const Proposal& proposal) {
  if (ReceiptOf(proposal.id)) return false;
  std::vector<Proposal>& same = open_[{proposal.change.kind, proposal.change.key}];
  if (absl::c_any_of(same, [&](const Proposal& each) {
        return each.id == proposal.id || absl::c_linear_search(each.supersedes, proposal.id);
      }))
    return false;
  DropIf(&same,
         [&](const Proposal& each) { return absl::c_linear_search(proposal.supersedes, each.id); });
  same.push_back(proposal);
  Record(
      session::PutEntry{EntryKind::kProposal, EntryKeyOf(proposal.id), EncodeProposal(proposal)});
  changed_ = true;
  return true;
}

template <class Predicate>
void CatalogProposals::DropIf(std::vector<Proposal>* proposals, const Predicate& predicate) {
  std::erase_if(*proposals, [&](const Proposal& each) {
    if (!predicate(each)) return false;
    Record(session::EraseEntry{EntryKind::kProposal, EntryKeyOf(each.id)});
    changed_ = true;
    return true;
  });
}

void CatalogProposals::Record(const session::RecordBody& body) {
  journal_.Appended(journal_.store().Append({session::kNodeEntries, 0}, body));
}

void CatalogProposals::SendOpen(shard::NodeNumber peer) {
  std::vector<Proposal> all;
  for (const auto& [name, proposals] : open_)
    absl::c_copy(proposals, std::back_inserter(all));
  Send(peer, all);
}

void CatalogProposals::Send(shard::NodeNumber to, const std::vector<Proposal>& proposals) {
  for (auto next = proposals.begin(); next != proposals.end();) {
    const auto begin = next;
    for (size_t bytes = 0; next != proposals.end() && bytes < kProposalBytesAtOnce; ++next)
      bytes += ProposalBytes(*next);
    peers_.Send(to, std::vector<Proposal>(begin, next));
  }
}

// --- their effect on the table ---

std::optional<Entry> CatalogProposals::ReceiptOf(uint64_t id) const {
  return history_.table().Find(EntryKind::kReceipt, EntryKeyOf(id));
}

std::optional<Entry> CatalogProposals::ErasedBy(const Proposal& proposal) const {
  const auto entry = history_.table().Find(proposal.change.kind, proposal.change.key);
  if (!entry || proposal.change.expect == entry->revision) return entry;
  const bool seen = absl::c_any_of(proposal.supersedes, [&](uint64_t id) {
    const std::optional<Entry> receipt = ReceiptOf(id);
    return receipt && receipt->revision == entry->revision;
  });
  return seen ? entry : std::nullopt;
}

bool CatalogProposals::Prune() {
  if (std::exchange(pruned_, history_.position()) != history_.position() && !open_.empty()) {
    changed_ = true;
    for (auto& [name, proposals] : open_)
      DropIf(&proposals, [this](const Proposal& each) { return ReceiptOf(each.id).has_value(); });
    std::erase_if(open_, [](const auto& each) { return each.second.empty(); });
  }
  return std::exchange(changed_, false);
}

// If two proposals for a key have not seen each other, a put wins over an erase.
std::vector<Write> CatalogProposals::Overlay() const {
  std::vector<Write> writes;
  for (const auto& [name, proposals] : open_) {
    const auto put = absl::c_find_if(
        proposals, [](const Proposal& each) { return each.change.value.has_value(); });
    if (put != proposals.end()) {
      writes.push_back({name.first, name.second, put->change.value});
    } else if (absl::c_any_of(proposals, [this](const Proposal& each) {
                 return ErasedBy(each).has_value();
               })) {
      writes.push_back({name.first, name.second, std::nullopt});
    }
  }
  return writes;
}

// --- into the catalog ---

void CatalogProposals::Run(bool current) {
  if (current && !open_.empty() && env_.now >= submit_at_) SubmitSome();
  const session::Lsn durable = journal_.store().durable();
  for (; !answers_.empty() && answers_.front().lsn <= durable; answers_.pop_front()) {
    const Answer& answer = answers_.front();
    if (absl::c_all_of(answer.ids, [this](uint64_t id) { return ReceiptOf(id).has_value(); })) {
      answer.done({Outcome::Result::kCommitted, {}, history_.position().revision});
      continue;
    }
    if (env_.now < answer.until && cluster_.IsOwnerUp(kCatalogPartition)) return;
    Outcome outcome{Outcome::Result::kUnavailable,
                    absl::UnavailableError("the change is in force on the reachable nodes, and "
                                           "will be committed when the catalog has an owner")};
    outcome.provisional = true;
    answer.done(std::move(outcome));
  }
}

void CatalogProposals::Abandon() {
  for (const Answer& answer : std::exchange(answers_, {})) {
    answer.done({Outcome::Result::kUnknown,
                 absl::UnavailableError("the node stops, so the change may or may not be kept")});
  }
}

void CatalogProposals::AddToBatch(const Proposal& proposal, Batch* batch) const {
  const Change& change = proposal.change;
  if (change.value) {
    batch->changes.push_back({change.kind, change.key, change.value});
  } else if (const std::optional<Entry> entry = ErasedBy(proposal)) {
    batch->changes.push_back({change.kind, change.key, std::nullopt, entry->revision});
  } else {
    batch->expect = history_.position().revision;  // the owner's table may have the entry
  }
  batch->changes.push_back({EntryKind::kReceipt, EntryKeyOf(proposal.id), "", kAbsent});
  for (const uint64_t id : proposal.supersedes) {
    if (!ReceiptOf(id))
      batch->changes.push_back({EntryKind::kReceipt, EntryKeyOf(id), "", kAbsent});
  }
}

void CatalogProposals::SubmitSome() {
  Batch batch{{}, {}, /*revokes=*/true, /*provisional=*/true};
  size_t bytes = 0;
  for (auto each = open_.begin(); each != open_.end() && bytes < kProposalBytesAtOnce; ++each) {
    AddToBatch(each->second.front(), &batch);
    bytes += ProposalBytes(each->second.front());
  }
  if (history_.table().count(EntryKind::kReceipt) > kMaxReceipts) {
    size_t left = batch.changes.size();
    history_.table().Scan(
        EntryKind::kReceipt, {}, EntryKeyOf(env_.ports.random()), [&](const Entry& receipt) {
          batch.changes.push_back({EntryKind::kReceipt, std::string(receipt.key)});
          return --left > 0;
        });
  }
  submit_at_ = kNever;
  requests_.Submit(batch, [this, changes = batch.changes](const Outcome& outcome) {
    submit_at_ = env_.now + (outcome.committed() ? 0 : kRetryMs);
    if (outcome.result == Outcome::Result::kRejected &&
        outcome.change.value_or(SIZE_MAX) < changes.size())
      OnRejected(changes[*outcome.change], outcome.status);
  });
}

void CatalogProposals::OnRejected(const Change& change, const absl::Status& why) {
  auto rejected = open_.extract({change.kind, change.key});
  if (rejected.empty()) return;
  DropIf(&rejected.mapped(), [](const Proposal&) { return true; });
  env_.Log(LogLevel::kError, "catalog.proposal_rejected",
           {{"kind", NameOf(change.kind)}, {"error", why}});
}

}  // namespace skein::catalog

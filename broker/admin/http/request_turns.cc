#include "broker/admin/http/request_turns.h"

#include <algorithm>

namespace skein::admin {

void RequestTurns::Add(const Party& party, uint64_t request, TimeMs now) {
  auto line = std::ranges::find(lines_, party, &Line::party);
  if (line == lines_.end()) line = lines_.insert(line, Line{party});
  line->waiting.push_back({request, now});
}

bool RequestTurns::MayRun(const Line& line) const {
  int customers = 0;
  int writers = 0;
  int all = 0;
  for (const Line& each : lines_) {
    if (each.party.rank == Party::Rank::kCustomer) customers += each.running;
    if (each.party.rank == Party::Rank::kWriter) writers += each.running;
    all += each.running;
  }
  if (line.party.rank == Party::Rank::kCustomer)
    return line.running == 0 && customers < kCustomerThreads;
  if (line.party.rank == Party::Rank::kWriter && writers >= kWriterThreads) return false;
  return all - customers < kOtherThreads;
}

std::optional<uint64_t> RequestTurns::Next() {
  const auto line = std::ranges::find_if(
      lines_, [this](const Line& each) { return !each.waiting.empty() && MayRun(each); });
  if (line == lines_.end()) return std::nullopt;
  const uint64_t request = line->waiting.front().request;
  line->waiting.pop_front();
  ++line->running;
  lines_.splice(lines_.end(), lines_, line);
  return request;
}

// Whoever has come while the request ran goes before the party's next one.
void RequestTurns::OnDone(const Party& party) {
  const auto line = std::ranges::find(lines_, party, &Line::party);
  --line->running;
  lines_.splice(lines_.end(), lines_, line);
  RemoveIdleLines();
}

bool RequestTurns::Remove(uint64_t request) {
  size_t removed = 0;
  for (Line& line : lines_)
    removed +=
        std::erase_if(line.waiting, [&](const auto& each) { return each.request == request; });
  RemoveIdleLines();
  return removed > 0;
}

std::vector<uint64_t> RequestTurns::RemoveOverdue(TimeMs now) {
  std::vector<uint64_t> overdue;
  for (Line& line : lines_) {
    if (line.party.rank != Party::Rank::kCustomer && line.party.rank != Party::Rank::kWriter)
      continue;
    while (!line.waiting.empty() && now >= line.waiting.front().since + kPatienceMs) {
      overdue.push_back(line.waiting.front().request);
      line.waiting.pop_front();
    }
  }
  RemoveIdleLines();
  return overdue;
}

void RequestTurns::RemoveIdleLines() {
  lines_.remove_if([](const Line& line) { return line.running == 0 && line.waiting.empty(); });
}

}  // namespace skein::admin

#include "broker/shard/kernel/client_log.h"

#include <tuple>

#include "absl/hash/hash.h"

namespace skein::shard {
namespace {

uint32_t LinesOf(const absl::flat_hash_map<size_t, uint32_t>& lines, size_t key) {
  const auto found = lines.find(key);
  return found == lines.end() ? 0 : found->second;
}

size_t HashWith(size_t seed, std::string_view text) {
  return absl::Hash<std::tuple<size_t, std::string_view>>()({seed, text});
}

}  // namespace

bool ClientLog::Admits(Kind kind, const Source& source, TimeMs now) {
  if (now - second_ >= 1'000) BeginSecond(now);
  if (Take(source, &Of(kind))) return true;
  ++Of(kind).suppressed;
  return false;
}

bool ClientLog::Take(const Source& source, Budget* budget) {
  const size_t origin = HashWith(HashWith(0, source.address), source.user_name);
  const size_t client = HashWith(origin, source.client_id);
  if (budget->lines >= kLinesASecond) {
    const uint32_t said = LinesOf(budget->clients, client);
    const uint32_t part = said == 0 ? 1 : 2;
    if (said >= kClientLines || budget->lines - kLinesASecond >= kReserveLines / part ||
        LinesOf(budget->origins, origin) >= kOriginLines / part)
      return false;
    ++budget->origins[origin];
  }
  ++budget->lines;
  ++budget->clients[client];
  return true;
}

void ClientLog::BeginSecond(TimeMs now) {
  uint64_t suppressed = 0;
  for (const Budget& budget : budgets_)
    suppressed += budget.suppressed;
  // These are gaps in the audit trail.
  const uint64_t refusals = Of(Kind::kDenied).suppressed + Of(Kind::kWithheld).suppressed;
  if (suppressed > 0)
    log_->Log(LogLevel::kWarn, "log.suppressed", {{"lines", suppressed}, {"refusals", refusals}});
  second_ = now;
  budgets_.fill(Budget());
}

}  // namespace skein::shard

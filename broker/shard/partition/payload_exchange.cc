#include "broker/shard/partition/payload_exchange.h"

#include "absl/algorithm/container.h"

namespace skein::shard::partition {
namespace {

using Copied = PayloadExchange::Copied;
using replication::PayloadHold;

bool HasPayloads(const Copied& copied) {
  return absl::c_all_of(copied.payloads,
                        [](const PayloadHold& hold) { return hold->stored.load(); });
}

uint64_t BytesOf(const Copied& copied) {
  if (const auto* state = std::get_if<CopiedState>(&copied.mail)) return state->part.bytes.size();
  const auto* const frame = std::get_if<CopiedFrame>(&copied.mail);
  return sizeof copied + (frame == nullptr || frame->frame.bare ? 0 : frame->bytes->size());
}

}  // namespace

bool PayloadExchange::Admit(Copied* copied) {
  if (port() == nullptr) return true;
  if (const auto* state = std::get_if<CopiedState>(&copied->mail)) {
    copied->payloads = port()->Hold(state->part);
  } else if (const auto& frame = std::get<CopiedFrame>(copied->mail); !frame.frame.bare) {
    copied->payloads = port()->Hold(replication::LogFrame{.bytes = frame.bytes});
  }
  const Lines::key_type key{copied->from.node(), copied->partition};
  if (HasPayloads(*copied) && !lines_.contains(key)) return true;
  Line& line = lines_[key];
  line.bytes += BytesOf(*copied);
  line.held.push_back(std::move(*copied));
  if (line.held.size() > 1 && line.bytes > kMostHeldBytes) GiveUp(&line);
  return false;
}

void PayloadExchange::GiveUp(Line* line) {
  Copied given_up{line->held.back().from, line->held.back().partition, Copied::GivenUp{}};
  line->bytes = BytesOf(given_up);
  line->held.clear();
  line->held.push_back(std::move(given_up));
}

void PayloadExchange::On(ShardAddress from, const PayloadWanted& wanted) {
  if (port() == nullptr) return;
  readers_[++last_read_] = from;
  port()->Read({wanted.id, last_read_, nullptr});
}

void PayloadExchange::On(ShardAddress from, const PayloadSent& sent) {
  auto asked = asked_.extract(std::pair(sent.id, from.node()));
  if (asked.empty()) return;
  if (sent.payload != nullptr) {
    journal_.Appended(port()->Store(sent.payload));
    storing_.push_back({journal_.last(), from.node(), std::move(asked.mapped())});
    return;
  }
  windows_[from.node()] -= sent.id.size;
  asked.mapped()->asked_at = 0;
  const auto needs_it = [&](const Copied& copied) {
    return absl::c_linear_search(copied.payloads, asked.mapped()) && !asked.mapped()->stored;
  };
  for (auto& [key, line] : lines_) {
    if (key.first == from.node() && absl::c_any_of(line.held, needs_it)) GiveUp(&line);
  }
}

void PayloadExchange::OnLink(NodeNumber peer) {
  std::erase_if(lines_, [peer](const auto& each) { return each.first.first == peer; });
  for (auto& [token, reader] : readers_) {
    if (reader.node() == peer) reader = ShardAddress();
  }
  absl::erase_if(asked_, [&](const auto& each) {
    if (each.first.second != peer) return false;
    windows_[peer] -= each.second->id.size;
    each.second->asked_at = 0;
    return true;
  });
}

std::vector<Copied> PayloadExchange::Run(session::Lsn synced) {
  SendRead();
  for (; !storing_.empty() && storing_.front().lsn <= synced; storing_.pop_front())
    windows_[storing_.front().from] -= storing_.front().hold->id.size;
  std::vector<Copied> ready;
  for (auto& [key, line] : lines_) {
    for (; !line.held.empty() && HasPayloads(line.held.front()); line.held.pop_front()) {
      line.bytes -= BytesOf(line.held.front());
      ready.push_back(std::move(line.held.front()));
    }
  }
  std::erase_if(lines_, [](const auto& each) { return each.second.held.empty(); });
  // Asks round-robin over the lines, so that no partition waits for a long line.
  for (size_t depth = 0, asking = lines_.size(); asking > 0; ++depth) {
    asking = 0;
    for (const auto& [key, line] : lines_) {
      if (depth < line.held.size() && Ask(line.held[depth])) ++asking;
    }
  }
  return ready;
}

bool PayloadExchange::Ask(const Copied& copied) {
  uint64_t& window = windows_[copied.from.node()];
  for (const PayloadHold& hold : copied.payloads) {
    const std::pair key(hold->id, copied.from.node());
    if (hold->stored || asked_.contains(key)) continue;
    if (window > 0 && window + hold->id.size > kWindowBytes) return false;
    TimeMs asked_at = hold->asked_at;
    if (asked_at != 0 && env_.now < asked_at + kOthersAskMs) continue;
    if (!hold->asked_at.compare_exchange_strong(asked_at, env_.now)) continue;
    window += hold->id.size;
    asked_.emplace(key, hold);
    mail_.Post(copied.from, PayloadWanted{hold->id});
  }
  return true;
}

void PayloadExchange::SendRead() {
  if (readers_.empty()) return;
  std::vector<replication::PayloadRead> reads;
  port()->TakeRead(&reads);
  for (replication::PayloadRead& read : reads) {
    const auto reader = readers_.extract(read.token);
    if (reader.empty() || !reader.mapped()) continue;
    if (read.payload != nullptr) env_.stats.copied_payload_bytes.Add(read.id.size);
    mail_.Post(reader.mapped(), PayloadSent{read.id, std::move(read.payload)});
  }
}

}  // namespace skein::shard::partition

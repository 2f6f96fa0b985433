#include "tests/sim/history.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "broker/base/time_text.h"
#include "broker/base/typed_text.h"
#include "tests/sim/world_options.h"

namespace skein::sim {
namespace {

constexpr int kReadersAtOnce = 12;

bool HasSmallStream(uint64_t seed) {
  return seed % 3 == 1;
}

}  // namespace

void History::Configure(uint64_t seed, shard::NodeOptions* options) {
  options->streams = {
      {.name = "past", .from = {"h/+"}, .max_bytes = HasSmallStream(seed) ? 20'000U : 4'000'000U}};
}

History::History(Machines* machines, Books* books, uint64_t seed)
    : machines_(*machines),
      books_(*books),
      node_(machines->node()),
      small_(HasSmallStream(seed)),
      random_(seed) {
  for (const bool durable : {false, false, true}) {
    publishers_.push_back(
        {&node_, {.id = absl::StrCat("writer", publishers_.size()), .durable = durable}});
  }
}

void History::Connect(shard::StreamClient* client) {
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!client->accepted() && OneIn(100)) client->Drop();
  if (!client->open() && machines_.Serves(at / kWorldShards)) client->Connect(at);
}

void History::Publish(shard::StreamClient* publisher) {
  for (uint64_t count = OneIn(40) ? 30 : random_() % 2; count > 0; --count) {
    const auto number = static_cast<PacketId>(++sent_);
    publisher->Send(
        testing_support::EncodePublish({.topic = absl::StrCat("h/", random_() % 3),
                                        .payload = std::to_string(number),
                                        .qos = OneIn(8) ? Qos::kAtMostOnce : Qos::kAtLeastOnce,
                                        .packet_id = number}));
  }
}

void History::NoteAcknowledged(shard::StreamClient* publisher) {
  publisher->Read();
  for (const testing_support::ServerPacket& puback : publisher->TakePubacks()) {
    if (puback.reason < 0x80) acknowledged_.insert(puback.packet_id);
  }
}

void History::AddReader(bool auditor) {
  const shard::StreamClient::Options options{
      .id = absl::StrCat("reader", readers_.size()),
      .durable = auditor || !OneIn(3),
      .window = auditor || OneIn(2) ? uint16_t{500} : uint16_t{8}};
  readers_.push_back({{&node_, options}, "h/+"});
  if (auditor) return;
  Reader& reader = readers_.back();
  reader.stored_before = stored_.empty() ? 0 : stored_.rbegin()->first;
  if (!small_ && OneIn(2)) reader.filter = absl::StrCat("h/", random_() % 3);
  // No clock is so far behind that this time would lie in the future.
  const auto past = static_cast<uint64_t>(std::max<TimeMs>(node_.now() - began_ - 2'000, 1));
  reader.since = began_ - 2'000 + static_cast<TimeMs>(random_() % past);
  if (OneIn(3)) reader.since = OneIn(2) ? kNever : 0;
}

// Like a library, a reader may repeat its SUBSCRIBE after a reconnect.
void History::Serve(Reader* reader) {
  shard::StreamClient& client = reader->client;
  client.Read();
  for (const Message& message : client.TakeMessages())
    OnMessage(reader, message);
  const bool granted = client.suback() && client.suback()->reasons.at(0) == 1;
  if (granted) reader->sent_before = std::min(reader->sent_before, sent_);
  if (!client.open()) {
    reader->connected = books_.Next();
    reader->ended |= !client.options().durable && !reader->subscribes;
    reader->subscribes = !granted || OneIn(2);
  }
  if (reader->ended) return client.Drop();
  Connect(&client);
  if (!client.accepted() || !std::exchange(reader->subscribes, false)) return;
  const bool named = reader->since == 0 || reader->since == kNever;
  const char* const name = reader->since == 0 ? "earliest" : "latest";
  client.Subscribe(reader->filter, named ? name : TimeText(reader->since));
}

void History::OnMessage(Reader* reader, const Message& message) {
  const std::string what =
      absl::StrCat(reader->client.options().id, " got sequence ", message.sequence);
  const Message& stored = stored_.try_emplace(message.sequence, message).first->second;
  if (stored.payload != message.payload || stored.time != message.time)
    books_.Broken(what + ", which another reader saw as another message");
  const uint64_t last = reader->got.empty() ? 0 : reader->got.back().sequence;
  if (message.sequence <= last) {
    seen_.insert("repeat");
    // A failover can take back a position that was not stored yet.
    if (!message.dup && books_.FailuresSince(reader->got_at[message.sequence]) == 0)
      books_.Broken(what + " again without a failure");
    return;
  }
  if (!message.missed.empty()) seen_.insert("gap");
  const uint64_t gap = small_ ? message.sequence - last - 1 : 0;
  const uint64_t told =
      ParseDigits(message.missed).value_or(message.missed.empty() ? 0 : UINT64_MAX);
  // The messages behind a position that was taken back count as missed, too.
  const bool unsure = small_ && (last == 0 || books_.FailuresSince(reader->got_at[last]) > 0);
  if (unsure ? (last != 0 && told < gap) || told >= message.sequence : told != gap)
    books_.Broken(absl::StrCat(what, " after ", last, " with stream-missed ", told));
  reader->got.push_back(message);
  reader->got_at[message.sequence] = reader->connected;
}

void History::SetClocks() {
  for (shard::NodeNumber node = 0; node < node_.nodes(); ++node) {
    machines_.condition(node).clock_ahead_ms = machines_.Runs(node)
                                                   ? node_.ClockAhead(node)
                                                   : static_cast<TimeMs>(random_() % 2'000) - 1'000;
  }
}

void History::Step() {
  SetClocks();
  for (shard::StreamClient& publisher : publishers_) {
    NoteAcknowledged(&publisher);
    Connect(&publisher);
    if (publisher.accepted()) Publish(&publisher);
  }
  if (OneIn(25) && std::ranges::count(readers_, false, &Reader::ended) < kReadersAtOnce)
    AddReader(/*auditor=*/false);
  for (Reader& reader : readers_) {
    if (OneIn(150)) reader.client.Drop();
    if (!OneIn(3)) Serve(&reader);
  }
}

void History::Rest() {
  for (shard::StreamClient& publisher : publishers_)
    NoteAcknowledged(&publisher);
  for (Reader& reader : readers_)
    Serve(&reader);
}

void History::Judge() {
  AddReader(/*auditor=*/true);
  for (int tick = 0; tick < 100; ++tick) {
    machines_.TickMembership();
    for (int round = 0; round < 5; ++round) {
      Rest();
      node_.Settle();
    }
  }
  JudgeStream(readers_.back());
  for (const Reader& reader : readers_)
    JudgeReader(reader);
}

void History::JudgeStream(const Reader& auditor) {
  const session::Session* const stream = node_.session("$stream/past");
  if (stream == nullptr || stream->stored.messages != auditor.got.size())
    return books_.Broken("a reader from `earliest` does not get what the stream has");
  if (!std::ranges::is_sorted(auditor.got, {}, &Message::time)) seen_.insert("unsorted");
  if (small_) return;
  if (stored_.size() != auditor.got.size()) books_.Broken("a reader saw a message that is gone");
  std::set<size_t> lost = acknowledged_;
  for (const Message& message : auditor.got)
    lost.erase(std::stoul(message.payload));
  if (!lost.empty()) books_.Broken(absl::StrCat("the stream lacks message ", *lost.begin()));
}

void History::JudgeReader(const Reader& reader) {
  const std::string& id = reader.client.options().id;
  const uint64_t first = reader.got.empty() ? UINT64_MAX : reader.got.front().sequence;
  // A reader that has reached the stream's end gets all that is stored later, however old it is.
  const auto begins = [&](const Message& message) {
    if (message.sequence == first && first > reader.stored_before) return true;
    if (reader.since != kNever) return message.time >= TimeText(reader.since);
    return message.sequence >= first || std::stoul(message.payload) > reader.sent_before;
  };
  std::vector<uint64_t> owed;
  for (const auto& [sequence, message] : stored_) {
    if (Matches(reader.filter, message.topic) && (!owed.empty() || begins(message)))
      owed.push_back(sequence);
  }
  if (small_) {
    if (!reader.ended && !reader.got.empty() &&
        reader.got.back().sequence != stored_.rbegin()->first)
      books_.Broken(id + " does not reach the stream's end");
    return;
  }
  if (reader.ended) owed.resize(std::min(owed.size(), reader.got.size()));
  if (std::ranges::equal(owed, reader.got, {}, {}, &Message::sequence)) return;
  books_.Broken(absl::StrCat(id, " of ", reader.filter, " since ", reader.since, " got ",
                             reader.got.size(), " messages from ", first, " on, and not ",
                             owed.size(), " from ", owed.empty() ? 0 : owed.front(), " on"));
}

}  // namespace skein::sim

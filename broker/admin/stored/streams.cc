// Lists streams, their readers, messages and numbers, and begins and ends replays.
//
// Purpose: what is below /api/v1/streams; any node answers for the whole cluster. Thread: any of
// the API's.
#include "broker/admin/operations/streams.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/nodes.h"
#include "broker/admin/stored/message_walk.h"
#include "broker/admin/stored/owner.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/series_builder.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/base/steady_now.h"
#include "broker/base/typed_text.h"
#include "broker/session/connector_ids.h"

namespace skein::admin {
namespace {

constexpr char kNoStreams[] = "this node has no streams";
constexpr char kWrongStreamCursor[] = "cursor: not one of this API's";
constexpr char kWrongStreamFilter[] = "filter: a topic filter, as plant/+/temp";

// "connector/NAME" is the session "$connector/NAME".
absl::StatusOr<std::string> TargetOfReplay(const std::string& into) {
  const std::string id = "$" + into;
  if ((session::IsConnectorId(id) || session::IsQueueId(id)) && session::PartitionKey(id) == id)
    return id;
  return absl::InvalidArgumentError("into: connector/NAME or queue/NAME");
}

absl::StatusOr<session::StreamReader::Replay> ReadPeriod(const ops::StreamPeriod& period) {
  const TimeMs now = absl::ToUnixMillis(absl::Now());
  const auto since = session::ParseOffset(period.since.value_or("earliest"), now);
  const auto until = session::ParseOffset(period.until.value_or("latest"), now);
  if (!since || !until) {
    return absl::InvalidArgumentError(
        absl::StrCat(since ? "until" : "since", ": ", session::kOffsetsAllowed));
  }
  if (*since > *until) return absl::InvalidArgumentError("since: it is later than `until`");
  return session::StreamReader::Replay{*since, *until};
}

Result<ops::Streams> ListOwnStreams(const ApiOptions& api, const Call<ops::ListStreams>& /*call*/) {
  if (api.stored == nullptr) return ops::Streams();
  ASSIGN_OR_RETURN(const StreamsReport report, api.stored->SurveyStreams());
  std::map<std::string, ops::Stream> rows;
  for (const DeclaredStream& each : report.declared)
    rows[each.name] = {
        {}, each.from, ops::OrNull(each.tenant), each.max_bytes, each.max_age_seconds};
  for (const shard::streams::Figures& each : report.served) {
    ops::Stream& row = rows[each.name];
    row.owner = api.node->name();
    row.messages = each.messages;
    row.bytes = each.bytes;
    row.oldest_at = ops::TimeOrNull(each.oldest_at);
    row.readers = each.readers;
    row.lag = each.lag;
  }
  for (const auto& each : report.replays) {
    ops::StreamReplay& replay = rows[each.stream].replays.emplace_back();
    replay.into = each.target.substr(1);
    replay.left = each.left;
    if (each.skipped != session::StreamReader::kUnknown) replay.skipped = each.skipped;
  }
  ops::Streams all;
  for (auto& [name, row] : rows)
    all.streams.emplace_back(std::move(row)).name = name;
  return all;
}

Result<ops::Streams> ListAllStreams(const ApiOptions& api, const Call<ops::ListStreams>& call) {
  PartsFor<ops::ListStreams> parts = GatherParts(api, call, ListOwnStreams(api, call));
  parts.CountFailuresAsSilent();
  std::map<std::string, ops::Stream> rows;
  for (ops::Stream& part : parts.TakeRows(&ops::Streams::streams)) {
    ops::Stream& row = rows[part.name];
    if (row.name.empty() || part.owner) std::swap(row, part);
    row.replays.insert(row.replays.end(), part.replays.begin(), part.replays.end());
  }
  ops::Streams all;
  all.silent_nodes = parts.silent;
  for (auto& [name, row] : rows)
    all.streams.push_back(std::move(row));
  return all;
}

Result<ops::StreamReaders> ListOwnReaders(const ApiOptions& api,
                                          const Call<ops::ListStreamReaders>& call) {
  if (api.stored == nullptr) return Fail(404, kNoStreams);
  ASSIGN_OR_RETURN(std::vector<ReaderLag> readers, api.stored->ListReaders(call.parameters.name));
  std::ranges::sort(readers, [](const ReaderLag& one, const ReaderLag& other) {
    return std::tie(other.lag, one.client_id, one.filter) <
           std::tie(one.lag, other.client_id, other.filter);
  });
  ops::StreamReaders answer{.total = readers.size()};
  readers.resize(std::min(readers.size(), call.parameters.limit));
  for (const ReaderLag& each : readers)
    answer.readers.push_back({ops::OrNull(each.client_id), ops::OrNull(each.filter), each.lag});
  return answer;
}

// A message's place is its sequence.
Result<ops::StreamMessages> ListOwnStreamMessages(const ApiOptions& api,
                                                  const Call<ops::ListStreamMessages>& call) {
  const ops::ListStreamMessages::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(const MessageWalk walk, MessageWalk::Of(api, asked, asked.limit));
  ASSIGN_OR_RETURN(const auto period, ReadPeriod(asked));
  const uint64_t only = ParseDigits(asked.id.value_or("")).value_or(0);
  if (asked.id && only == 0) return Fail(400, "id: the sequence of a message");
  if (!asked.cursor.empty() && !ParseDigits(asked.cursor)) return Fail(400, kWrongStreamCursor);
  if (api.stored == nullptr) return Fail(404, kNoStreams);
  const auto read = [&](const std::string& after, size_t most) -> absl::StatusOr<MessageBatch> {
    if (after == asked.cursor) most = asked.id ? 1 : asked.limit + 1;
    ASSIGN_OR_RETURN(
        const auto look,
        api.stored->ReadStream(
            asked.name,
            {asked.filter.value_or(""), period.since, period.until, asked.newest_first && !asked.id,
             asked.id ? only - 1 : ParseDigits(after).value_or(0), static_cast<uint32_t>(most)}));
    MessageBatch batch;
    for (const session::StoredDelivery& each : look->messages)
      batch.entries.push_back(
          {std::to_string(each.sequence), each.message, std::to_string(each.sequence)});
    if (!look->end && !asked.id) batch.next = std::to_string(look->read_to);
    return batch;
  };
  ASSIGN_OR_RETURN(const MessageBatch page, walk.ReadPage(asked.cursor, read));
  ops::StreamMessages answer;
  for (const StoredEntry& entry : page.entries) {
    ops::StreamMessage& row = answer.messages.emplace_back();
    walk.Fill(*entry.message, &row);
    row.id = entry.id;
    row.qos = static_cast<uint8_t>(entry.message->qos());
    row.received_at = *ops::TimeOrNull(entry.message->received_at());
  }
  FillPage(page.next.value_or(""), page.unknown_publishers, &answer);
  return answer;
}

// Steps need a period with two ends: `latest` becomes now, and `earliest` the oldest message.
absl::StatusOr<shard::streams::LookQuery> QueryOfSeries(
    const ApiOptions& api, const ops::GetStreamSeries::Parameters& asked) {
  constexpr uint32_t kBatchMessages = 4'000;
  ASSIGN_OR_RETURN(auto period, ReadPeriod(asked));
  if (asked.filter) {
    RETURN_IF_ERROR(CheckMessageFilter(*asked.filter, kWrongStreamFilter));
  }
  if (!asked.cursor.empty() && !ParseDigits(asked.cursor))
    return absl::InvalidArgumentError(kWrongStreamCursor);
  if (api.stored == nullptr) return absl::NotFoundError(kNoStreams);
  if (period.until == kNever) period.until = absl::ToUnixMillis(absl::Now());
  if (period.since == 0) {
    ASSIGN_OR_RETURN(const StreamsReport report, api.stored->SurveyStreams());
    const auto found = std::ranges::find(report.served, asked.name, &shard::streams::Figures::name);
    if (found != report.served.end()) period.since = found->oldest_at;
  }
  return shard::streams::LookQuery{.filter = asked.filter.value_or(""),
                                   .since = std::min(period.since, period.until),
                                   .until = period.until,
                                   .backwards = true,
                                   .after = ParseDigits(asked.cursor).value_or(0),
                                   .limit = kBatchMessages};
}

Result<ops::StreamSeries> ReadOwnSeries(const ApiOptions& api,
                                        const Call<ops::GetStreamSeries>& call) {
  ASSIGN_OR_RETURN(auto query, QueryOfSeries(api, call.parameters));
  SeriesBuilder builder(call.parameters, query.since, query.until, FormatsOfNode(api));
  const TimeMs deadline = SteadyNow() + MessageWalk::kMostWalkMs;
  bool more = true;
  do {
    ASSIGN_OR_RETURN(const auto look, api.stored->ReadStream(call.parameters.name, query));
    // Decoding a whole batch may take too long, so a page can end at any message.
    auto each = look->messages.begin();
    while (each != look->messages.end()) {
      builder.Add(*(each++)->message);
      if (SteadyNow() >= deadline) break;
    }
    const bool whole = each == look->messages.end();
    query.after = whole ? look->read_to : std::prev(each)->sequence;
    more = !whole || !look->end;
  } while (more && SteadyNow() < deadline);
  ops::StreamSeries series = std::move(builder).Finish();
  if (more) series.next = std::to_string(query.after);
  return series;
}

Result<ops::StreamReplayOrder> BeginOwnReplay(const ApiOptions& api,
                                              const Call<ops::ReplayStream>& call) {
  const ops::ReplayStream::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(const std::string target, TargetOfReplay(asked.into));
  session::StreamReader replay = session::ReaderOf(asked.name, asked.filter.value_or(""));
  ASSIGN_OR_RETURN(replay.replay, ReadPeriod(asked));
  if (asked.filter) {
    RETURN_IF_ERROR(CheckMessageFilter(replay.filter, kWrongStreamFilter));
  }
  if (!asked.since) return Fail(400, "since: it is required; `earliest` replays everything");
  if (api.stored == nullptr) return Fail(404, kNoStreams);
  RETURN_IF_ERROR(api.stored->SetReplay(target, replay));
  return ops::StreamReplayOrder{api.node->name()};
}

Result<ops::StreamReplayOrder> CancelOwnReplay(const ApiOptions& api,
                                               const Call<ops::CancelStreamReplay>& call) {
  ASSIGN_OR_RETURN(const std::string target, TargetOfReplay(call.parameters.into));
  if (api.stored == nullptr) return Fail(404, kNoStreams);
  RETURN_IF_ERROR(api.stored->SetReplay(target, session::ReaderOf(call.parameters.name)));
  return ops::StreamReplayOrder{api.node->name()};
}

template <class Op, auto kPart>
void AddOwnersRoute(const ApiOptions& api, Router* router) {
  router->Add<Op>(&api, kPart, AnswerOfOwner<Op, kPart>);
}

}  // namespace

void AddStreamRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListStreams>(&api, ListOwnStreams, ListAllStreams);
  AddOwnersRoute<ops::ListStreamMessages, ListOwnStreamMessages>(api, router);
  AddOwnersRoute<ops::ListStreamReaders, ListOwnReaders>(api, router);
  AddOwnersRoute<ops::GetStreamSeries, ReadOwnSeries>(api, router);
  AddOwnersRoute<ops::ReplayStream, BeginOwnReplay>(api, router);
  AddOwnersRoute<ops::CancelStreamReplay, CancelOwnReplay>(api, router);
}

}  // namespace skein::admin

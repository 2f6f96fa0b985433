// The operations about streams. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/admin/operations/stored.h"

namespace skein::ops {

struct OfStream {
  SKEIN_REQUEST(OfStream);
  SKEIN_FIELD(std::string, name);
};

struct StreamReplay {
  SKEIN_OBJECT(StreamReplay);
  SKEIN_FIELD(std::string, into, "connector/NAME or queue/NAME.");
  SKEIN_FIELD(uint64_t, left, "Messages of the stream that it has still to look at.");
  SKEIN_FIELD(Nullable<uint64_t>, skipped,
              "Messages that it has not given to the target. Null: an unknown number.");
};

struct Stream {
  SKEIN_OBJECT(Stream);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(Texts, from, "Empty: the stream is no longer declared.");
  SKEIN_FIELD(Nullable<std::string>, tenant);
  SKEIN_FIELD(uint64_t, max_bytes);
  SKEIN_FIELD(uint32_t, max_age_seconds, "0: none.");
  SKEIN_FIELD(Nullable<std::string>, owner,
              "The node that serves the stream. While it is null, so are the figures.");
  SKEIN_FIELD(Nullable<uint64_t>, messages);
  SKEIN_FIELD(Nullable<uint64_t>, bytes);
  SKEIN_FIELD(Nullable<Time>, oldest_at, "When its oldest message was received.");
  SKEIN_FIELD(Nullable<uint64_t>, readers, "Connected readers, and replays.");
  SKEIN_FIELD(Nullable<uint64_t>, lag, "Messages behind the slowest of them, matching or not.");
  SKEIN_FIELD(std::vector<StreamReplay>, replays,
              "Those that are under way, or have ended with skipped messages.");
};

struct Streams : FromAllNodes {
  SKEIN_OBJECT(Streams);
  SKEIN_FIELD(std::vector<Stream>, streams);
  SKEIN_INHERIT(FromAllNodes);
};

struct ListStreams : Operation {
  SKEIN_OPERATION(ListStreams, .method = "GET", .path = "/api/v1/streams", .tag = "messages",
                  .summary = "The streams, with their size and their readers' lag");
  using Nodes = PartsOfOwners<Streams>;
  using Answer = Streams;
};

struct StreamPeriod {
  SKEIN_REQUEST(StreamPeriod);
  SKEIN_FIELD(std::optional<std::string>, since,
              "Only messages from this time on: a duration before now such as 6h, an RFC 3339 "
              "time, or microseconds since 1970.");
  SKEIN_FIELD(std::optional<std::string>, until, "Only messages up to this time; as `since`.");
};

struct StreamMessage : StoredMessage {
  SKEIN_OBJECT(StreamMessage);
  SKEIN_FIELD(std::string, id, "Its sequence, which MQTT 5 readers get as stream-sequence.");
  SKEIN_INHERIT(StoredMessage);
  SKEIN_FIELD(uint8_t, qos, "As it was published.", kZeroToTwo);
  SKEIN_FIELD(Time, received_at);
};

struct StreamMessages : MessagePage {
  SKEIN_OBJECT(StreamMessages);
  SKEIN_FIELD(std::vector<StreamMessage>, messages);
  SKEIN_INHERIT(MessagePage);
};

struct ListStreamMessages : Operation {
  SKEIN_OPERATION(
      ListStreamMessages, .method = "GET", .path = "/api/v1/streams/{name}/messages",
      .tag = "messages", .summary = "The messages of a stream",
      .description = "An index serves the levels of `filter` before its first wildcard.",
      .statuses = {{404}});
  struct Parameters : OfStream, QueueQuery, StreamPeriod {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Rows of a page.", {.least = 1, .most = kMostRows});
    SKEIN_FIELD(bool, newest_first);
    SKEIN_INHERIT(OfStream, QueueQuery, StreamPeriod);
  };
  using Nodes = PartsOf<StreamMessages>;
  using Answer = StreamMessages;
};

struct ErasedMessages {
  SKEIN_OBJECT(ErasedMessages, "The figures are of this page. Add up all pages, also empty ones.");
  SKEIN_FIELD(uint64_t, messages);
  SKEIN_FIELD(uint64_t, bytes);
  SKEIN_FIELD(Nullable<std::string>, next,
              "The cursor of the next page; null: this is the last one.");
};

struct EraseStreamMessages : Operation {
  SKEIN_OPERATION(
      EraseStreamMessages, .method = "DELETE", .path = "/api/v1/streams/{name}/messages",
      .role = Role::kAdmin, .tag = "messages", .summary = "Erase the messages of a filter",
      .description =
          "Repeat it with `cursor` until `next` is null. All nodes then scrub their disks.",
      .statuses = {{404}, {409, "It needs cluster version 6."}}, .writes_catalog = true);
  struct Parameters : OfStream {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, filter, "A topic filter.",
                {.required = true, .problem = kFilterIsNeeded});
    SKEIN_FIELD(bool, dry_run, "Only count them.");
    SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
    SKEIN_INHERIT(OfStream);
  };
  using Nodes = PartsOf<ErasedMessages>;
  using Answer = ErasedMessages;
};

struct ScrubDisks : Operation {
  SKEIN_OPERATION(ScrubDisks, .method = "POST", .path = "/api/v1/scrub", .role = Role::kAdmin,
                  .tag = "messages",
                  .summary = "Remove all deleted data from the disks of all nodes",
                  .description =
                      "Each node rewrites its files in the background; an offline node does so "
                      "when it is back.",
                  .statuses = {{409, "It needs cluster version 6."}}, .writes_catalog = true);
  using Answer = None;
};

struct StreamReader {
  SKEIN_OBJECT(StreamReader);
  SKEIN_FIELD(Nullable<std::string>, client_id,
              "That of a replay's target begins with $connector/ or $queue/. null: its node is too "
              "old to tell.",
              {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, filter, "What it reads of this stream. null: everything.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(uint64_t, lag, "Messages behind it, matching or not.");
};

struct StreamReaders {
  SKEIN_OBJECT(StreamReaders);
  SKEIN_FIELD(std::vector<StreamReader>, readers, "The slowest first.");
  SKEIN_FIELD(uint64_t, total, "Also those beyond `limit`.");
};

struct ListStreamReaders : Operation {
  SKEIN_OPERATION(ListStreamReaders, .method = "GET", .path = "/api/v1/streams/{name}/readers",
                  .tag = "messages", .summary = "The connected readers of a stream, with their lag",
                  .statuses = {{404}});
  struct Parameters : OfStream {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Rows of the answer.",
                   {.least = 1, .most = kMostRows});
    SKEIN_INHERIT(OfStream);
  };
  using Nodes = PartsOf<StreamReaders>;
  using Answer = StreamReaders;
};

struct SeriesChoice {
  SKEIN_REQUEST(SeriesChoice);
  SKEIN_FIELD(std::string, topic, "Default: that of the newest message with a number.");
  SKEIN_FIELD(std::string, field,
              "A path in JSON such as motor.rpm, a Sparkplug metric, or `value` for a plain "
              "number. Default: the first by name in that message.");
  SKEIN_FIELD_OR(size_t, points, 300, "The period is divided into at most so many steps.",
                 {.least = 1, .most = kMostRows});
};

struct SeriesPoint {
  SKEIN_OBJECT(SeriesPoint, "The readings of one step.");
  SKEIN_FIELD(Time, first_at);
  SKEIN_FIELD(Time, last_at);
  SKEIN_FIELD(uint64_t, count);
  SKEIN_FIELD(double, min);
  SKEIN_FIELD(double, max);
  SKEIN_FIELD(double, mean);
};

struct StreamSeries : Page {
  SKEIN_OBJECT(StreamSeries, "The figures and lists are of this page.");
  SKEIN_FIELD(Time, since, "Where the first step begins.");
  SKEIN_FIELD(Time, until);
  SKEIN_FIELD(int64_t, step_ms);
  SKEIN_FIELD(uint64_t, messages, "That match `filter`, with or without a number.");
  SKEIN_FIELD(Texts, topics, "Up to 100 of their topics.");
  SKEIN_FIELD(Nullable<std::string>, topic, "Of the points. null: no message had a number.");
  SKEIN_FIELD(Texts, fields, "Up to 100 numeric fields of that topic.");
  SKEIN_FIELD(Nullable<std::string>, field, "Of the points.");
  SKEIN_FIELD(std::vector<SeriesPoint>, points,
              "The oldest first. A step without a reading has none.");
  SKEIN_INHERIT(Page);
};

struct GetStreamSeries : Operation {
  SKEIN_OPERATION(
      GetStreamSeries, .method = "GET", .path = "/api/v1/streams/{name}/series", .tag = "messages",
      .summary = "The minimum, maximum and mean of a number over time",
      .description =
          "For each page, the node reads for about half a second, the newest messages first. Ask "
          "for the next page with the answer's `since`, `until`, `topic` and `field`. Several "
          "pages can have a point of the same step.",
      .statuses = {{404}});
  struct Parameters : OfStream, StreamPeriod, SeriesChoice {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, filter, "Only topics that match this topic filter.");
    SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
    SKEIN_INHERIT(OfStream, StreamPeriod, SeriesChoice);
  };
  using Nodes = PartsOf<StreamSeries>;
  using Answer = StreamSeries;
};

struct OfStreamReplay {
  SKEIN_REQUEST(OfStreamReplay);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, into, "connector/NAME or queue/NAME.", {.required = true});
};

struct StreamReplayOrder {
  SKEIN_OBJECT(StreamReplayOrder);
  SKEIN_FIELD(std::string, node, "The node of the target.");
};

struct ReplayStream : Operation {
  SKEIN_OPERATION(ReplayStream, .method = "POST", .path = "/api/v1/streams/{name}/replays",
                  .role = Role::kOperate, .tag = "messages",
                  .summary = "Refill one connector or queue from a stream",
                  .description =
                      "The answer comes when the replay begins. It covers what the stream has "
                      "then, waits while the target is full, and survives a failover.",
                  .statuses = {{404}, {409, "The target cannot take it, or has such a replay."}});
  struct Parameters : OfStreamReplay, StreamPeriod {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, filter, "Only topics that match this topic filter.");
    SKEIN_INHERIT(OfStreamReplay, StreamPeriod);
  };
  using Nodes = PartsOf<StreamReplayOrder>;
  using Answer = StreamReplayOrder;
};

struct CancelStreamReplay : Operation {
  SKEIN_OPERATION(CancelStreamReplay, .method = "DELETE", .path = "/api/v1/streams/{name}/replays",
                  .role = Role::kOperate, .tag = "messages", .summary = "End a replay",
                  .description = "What it has put into the target's queue stays there.",
                  .statuses = {{404}});
  using Parameters = OfStreamReplay;
  using Nodes = PartsOf<StreamReplayOrder>;
  using Answer = StreamReplayOrder;
};

}  // namespace skein::ops

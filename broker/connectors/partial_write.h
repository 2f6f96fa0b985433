// InfluxDB 3's answer to a request of which it has refused some lines and stored the others.
//
// Purpose: spares the sink from halving the batch. Only /api/v3/write_lp gives this answer. The
// other endpoints and versions name one line or none, and may have stored nothing. Thread: pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace skein::connectors {

// InfluxDB's cause for each line that it has refused. The first line of the request is 0.
using RefusedLines = std::map<size_t, std::string>;

// `request` has so many `lines`. Returns no lines unless the answer proves that all others are
// stored.
RefusedLines ReadPartialWrite(std::string_view request, size_t lines, std::string_view answer);

// At /api/v2/write, InfluxDB 3 answers 400 also while it stops or cannot write its log. Returns
// true for an answer of that form which blames no line.
bool MayBeWriteOutage(std::string_view answer);

struct WriteEndpoint {
  std::string url;
  std::string token = {};  // for the header Authorization; empty: none
};

// If `answer` is InfluxDB 3's refusal of a whole request at /write or /api/v2/write, returns
// /api/v3/write_lp of the same server, with the same database and precision.
std::optional<WriteEndpoint> PartialWriteEndpoint(const std::string& url, std::string_view answer);

}  // namespace skein::connectors

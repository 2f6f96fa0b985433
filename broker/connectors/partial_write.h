// InfluxDB 3's answer to a request of which it has refused some lines and stored the others.
//
// Purpose: spares the sink from halving the batch. Only /api/v3/write_lp gives this answer. The
// other endpoints and versions name one line or none, and may have stored nothing. Thread: pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

namespace skein::connectors {

// InfluxDB's cause for each line that it has refused. The first line of the request is 0.
using RefusedLines = std::map<size_t, std::string>;

// Each line of `request` ends with a line break. Returns no lines unless the answer proves that all
// other lines are stored.
RefusedLines ReadPartialWrite(std::string_view request, std::string_view answer);

}  // namespace skein::connectors

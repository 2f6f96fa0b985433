// The key `streams`: its fields, and how a stream fits the rest of a configuration.
#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/access/tenants/names.h"
#include "broker/base/typed_text.h"
#include "broker/routing/topic.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/record_lists.h"
#include "broker/session/queue_ids.h"
#include "broker/session/streams.h"

namespace skein::config {
namespace {

bool IsStreamSource(std::string_view text) {
  return routing::ValidateTopicFilter(text, UINT16_MAX) == routing::FilterError::kOk &&
         !text.starts_with("$share/") && !text.starts_with(session::kStreamIdPrefix) &&
         !session::IsQueueId(text) && auth::ClientMayRead(text) && WithoutBlanks(text) == text;
}

bool AreStreamSources(std::string_view text) {
  const std::vector<std::string> filters = SplitList(text);
  return !filters.empty() && std::ranges::all_of(filters, IsStreamSource);
}

constexpr Field kStreamFields[] = {
    Text<&DeclaredStream::name>("name", kNodeIdAllowed, "Names it in commands and metrics.",
                                IsNodeId)
        .Usually("required"),
    Text<&DeclaredStream::from>(
        "from", "a list of topic filters, none below $share, $queue, $stream, $dead or $skeinmq",
        "The topics whose messages it keeps, with any QoS.", AreStreamSources)
        .Usually("required"),
    Number<&DeclaredStream::max_bytes>("max_bytes", Unit::kBytes,
                                       {uint64_t{1} << 20, uint64_t{1} << 50},
                                       "Beyond this size, the oldest messages go.")
        .Usually("required"),
    Number<&DeclaredStream::max_age_seconds>("max_age", Unit::kSeconds, {0, UINT32_MAX},
                                             "Older messages go; 0: only the size counts."),
    Text<&DeclaredStream::tenant>(
        "tenant", tenants::kPathAllowed,
        "It counts towards this tenant's max_queued_bytes, and keeps only its topics.",
        tenants::IsPath)
        .Usually("none"),
};

}  // namespace

constinit const RecordList kStreams = ListOf<&Config::streams>(kStreamFields, "a map of these");

std::string FlawOfStream(const DeclaredStream& stream, const std::string& tenants_root) {
  const std::string prefix =
      absl::StrCat(tenants_root, tenants_root.empty() ? "" : "/", stream.tenant, "/");
  for (const std::string& filter : stream.from) {
    if (!stream.tenant.empty() && !filter.starts_with(prefix))
      return absl::StrCat("from: '", filter, "' is not of the tenant, whose topics begin with '",
                          prefix, "'");
  }
  return {};
}

void WarnOfQuota(const DeclaredStream& stream, std::string_view quota, uint64_t bytes,
                 std::vector<std::string>* warnings) {
  if (bytes == 0 || stream.max_bytes < bytes) return;
  warnings->push_back(absl::StrCat("stream '", stream.name, "': max_bytes is not below ",
                                   std::string(quota), " (", FormatNumber(bytes, Unit::kBytes),
                                   "), so that quota will remove its oldest messages first"));
}

void CheckStreams(const Config& config, Problems* problems) {
  if (config.streams.size() > kMaxStreams)
    problems->errors.push_back(absl::StrCat("streams: more than ", kMaxStreams));
  std::set<std::string> names;
  for (const DeclaredStream& stream : config.streams) {
    std::string flaw = FlawOfStream(stream, config.tenants_root);
    if (!names.insert(stream.name).second) flaw = "the name is given twice";
    if (!flaw.empty())
      problems->errors.push_back(absl::StrCat("stream '", stream.name, "': ", flaw));
    if (!config.limits.derives_total_queued_bytes)
      WarnOfQuota(stream, kNodesQuota, config.limits.max_total_queued_bytes, &problems->warnings);
  }
  if (!config.streams.empty() && config.data_dir.empty())
    problems->warnings.emplace_back("streams: without data_dir, a restart loses their messages");
}

}  // namespace skein::config

#include "broker/admin/queues/job_pages.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "broker/admin/answers.h"
#include "broker/admin/stored/message_walk.h"

namespace skein::admin {
namespace {

constexpr char kEndedSource[] = "~";  // CursorOf() has neither this nor a dot

// The runs of all nodes in one source.
struct MergedRun {
  std::multimap<std::string, const ops::Job*> jobs;  // by place
  std::optional<std::string> next;                   // the least of the runs'
};

// A retried job is older than the backlog, but each link that it crossed has made its time later.
auto AgeOfJob(const ops::Job& job, JobList list) {
  const bool retried = list == JobList::kWaiting && job.delivery > 1;
  return std::pair(!retried, job.received_at.value_or(ops::Time()));
}

std::vector<MergedRun> MergeRuns(const std::vector<ops::JobsOfNode>& parts) {
  std::vector<MergedRun> merged(kJobSources);
  for (const ops::JobsOfNode& part : parts) {
    auto job = part.messages.begin();
    for (size_t i = 0; i < std::min<size_t>(part.runs.size(), kJobSources); ++i) {
      const ops::JobRun& run = part.runs[i];
      for (size_t row = 0; row < run.places.size() && job != part.messages.end(); ++row)
        merged[i].jobs.emplace(run.places[row], &*job++);
      if (run.next) merged[i].next = std::min(*run.next, merged[i].next.value_or(*run.next));
    }
  }
  for (MergedRun& run : merged) {  // behind `next`, some node may have jobs that it has not given
    if (run.next) run.jobs.erase(run.jobs.upper_bound(*run.next), run.jobs.end());
  }
  return merged;
}

std::string TextOfJobCursor(const JobCursor& cursor) {
  return absl::StrJoin(cursor, ".", [](std::string* text, const auto& place) {
    text->append(place ? CursorOf(*place) : kEndedSource);
  });
}

}  // namespace

absl::StatusOr<JobCursor> ReadJobCursor(const std::string& text) {
  const std::vector<std::string> places = absl::StrSplit(text.empty() ? ".." : text, '.');
  if (places.size() != kJobSources)
    return absl::InvalidArgumentError("cursor: not one of this API's");
  JobCursor cursor;
  for (size_t i = 0; i < kJobSources; ++i) {
    if (places[i] == kEndedSource) continue;
    ASSIGN_OR_RETURN(cursor[i], PlaceOf(places[i]));
  }
  return cursor;
}

ops::Jobs MergeJobs(const std::vector<ops::JobsOfNode>& parts, const JobCursor& cursor,
                    JobList list, size_t limit, uint64_t total) {
  const auto age = [list](const ops::Job& job) { return AgeOfJob(job, list); };
  const auto is_older = [&](const MergedRun& a, const MergedRun& b) {
    if (a.jobs.empty() || b.jobs.empty()) return !a.jobs.empty();
    return age(*a.jobs.begin()->second) < age(*b.jobs.begin()->second);
  };
  std::vector<MergedRun> runs = MergeRuns(parts);
  JobCursor next = cursor;
  ops::Jobs page;
  while (page.messages.size() < limit) {
    const auto oldest = std::ranges::min_element(runs, is_older);
    if (oldest->jobs.empty()) break;
    const auto taken = oldest->jobs.extract(oldest->jobs.begin());
    page.messages.push_back(*taken.mapped());
    next[static_cast<size_t>(oldest - runs.begin())] = taken.key();
  }
  std::ranges::stable_sort(page.messages, {}, age);
  bool more = false;
  for (size_t i = 0; i < kJobSources; ++i) {
    if (runs[i].jobs.empty()) next[i] = runs[i].next;
    more |= next[i].has_value();
  }
  const auto has_unknown = [](const auto& part) { return part.unknown_publishers == true; };
  FillPage(more ? TextOfJobCursor(next) : "", std::ranges::any_of(parts, has_unknown), &page);
  page.total = std::max<uint64_t>(total, page.messages.size());
  return page;
}

}  // namespace skein::admin

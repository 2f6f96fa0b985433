#include "cluster/coordinator/formation_guard.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/link/seeds.h"

namespace skein::cluster {
namespace {

// Nodes that start together wait a moment for the first; that is worth no warning.
constexpr int kQuietRefusals = 4;
// How many checks (about 15 s) to wait after a seed was seen running: it may only be restarting.
constexpr int kLooksAfterSeen = 30;
// How many checks (about 15 s) to wait for silent seeds: a NetworkPolicy takes a moment to learn a
// new pod's address.
constexpr int kLooksAtSilent = 10;

}  // namespace

std::string FormationGuard::WhyNot(bool brings_data) {
  const absl::StatusOr<SeedsFound> found = FindRunningNodes(options_.seeds);
  if (!found.ok()) return absl::StrCat("cluster.seeds cannot be asked: ", found.status().message());
  if (!found->running.empty()) {
    seen_ = absl::StrJoin(found->running, ", ");
    looks_left_ = kLooksAfterSeen;
  }
  if (looks_left_ > 0) {
    --looks_left_;
    return absl::StrCat("a cluster runs at ", seen_,
                        ". Run `skeinmqctl cluster recover` on one of its nodes");
  }
  if (!found->silent.empty() && ++silent_looks_ <= kLooksAtSilent)
    return absl::StrCat("the seeds ", absl::StrJoin(found->silent, ", "), " do not answer");
  if (!options_.statefulset || brings_data) return {};
  const std::string& name = options_.statefulset->name;
  if (!first_ordinal_ && OrdinalOf(options_.node, name) != 0u) {
    if (const absl::StatusOr<Scale> scale = ScaleReader(*options_.statefulset).Read(); scale.ok())
      first_ordinal_ = scale->first;
  }
  if (OrdinalOf(options_.node, name) == first_ordinal_.value_or(0)) return {};
  return absl::StrCat("only the first pod, ", name, "-", first_ordinal_.value_or(0),
                      ", forms a new cluster");
}

bool FormationGuard::MayForm(bool brings_data) {
  const std::string why = WhyNot(brings_data);
  if (why.empty()) return true;
  const std::string text = "the coordinator has no state, and this node waits for it: " + why;
  options_.on_waiting(text);
  if (++refusals_ > kQuietRefusals && std::exchange(logged_, text) != text)
    options_.log->Log(LogLevel::kWarn, "cluster.not_formed", {{"text", text}});
  return false;
}

}  // namespace skein::cluster

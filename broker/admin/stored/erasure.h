// Tells all nodes of an erasure, so that they scrub their disks (docs/adr/0079). Thread: any.
#pragma once

#include "broker/access/catalog/batch.h"

namespace skein::admin {

// Add it after the data has been deleted. The batch then needs kErasureVersion.
inline void AddScrubOrder(catalog::Batch* batch) {
  batch->changes.push_back({EntryKind::kErasure, "last", ""});
  batch->cluster_version = kErasureVersion;
  batch->revokes = true;  // a full disk must not prevent it
}

}  // namespace skein::admin

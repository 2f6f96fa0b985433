#include "broker/partition/partition_loader.h"

#include <algorithm>

namespace skein::shard {

using session::PartitionId;

void PartitionLoader::Load(PartitionId partition) {
  to_load_.push_back(partition);
  if (to_load_.size() == 1) Ask();
}

void PartitionLoader::Ask() {
  // Nothing was appended to it before: all that it has was there.
  state_.ports.store->ReadSessions({to_load_.front(), next_, kSlice, 0});
}

bool PartitionLoader::OnStore() {
  if (to_load_.empty()) return false;
  state_.ports.store->TakeSessions(&pages_);
  for (session::SessionPage& page : pages_) {
    // The store reads the next one while this one is worked on.
    next_ = page.end ? 0 : page.next;
    if (page.end) {
      loaded_.push_back(page.partition);
      to_load_.pop_front();
    }
    if (!to_load_.empty()) Ask();
    state_.last_session_number = std::max(state_.last_session_number, page.highest);
    for (const session::SessionImage& image : page.sessions)
      Sort(image);
  }
  const bool came = !pages_.empty();
  pages_.clear();
  return came;
}

void PartitionLoader::Sort(const session::SessionImage& image) {
  if (!state_.cluster.MayWrite(image.key.partition)) return;  // it has left meanwhile
  if (HintQueue::IsQueue(image)) {
    hints_.Restore(image);
  } else if (DedupWindow::IsWindow(image)) {
    window_.Restore(image);
  } else if (wills_.Restore(image) || presence_.Restore(image) || ended_.Restore(image)) {
    return;
  } else if (const session::Session* const known = state_.sessions.Find(image.client_id);
             known == nullptr || lifecycle_.IsAtEdge(*known)) {
    // A client that was served while its id had no owner: it ends the session when it comes again.
    if (known != nullptr) lifecycle_.TakeOver(state_.connections[known->connection]);
    sessions_.Restore(image);
  } else {  // it came twice
    state_.Append(image.key, session::Ended{});
  }
}

std::vector<PartitionId> PartitionLoader::TakeLoaded() {
  std::vector<PartitionId> loaded;
  std::erase_if(loaded_, [&](PartitionId partition) {
    if (!window_.IsLoaded(partition)) return false;
    loaded.push_back(partition);
    return true;
  });
  return loaded;
}

}  // namespace skein::shard

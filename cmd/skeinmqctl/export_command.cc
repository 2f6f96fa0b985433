#include <ostream>

#include "cmd/skeinmqctl/ask.h"
#include "cmd/skeinmqctl/commands.h"
#include "cmd/skeinmqctl/json.h"
#include "storage/rocksdb/inspect.h"

namespace skein::ctl {
namespace {

class Export {
 public:
  Export(storage::StoreView* view, const ExportOptions& options, std::ostream& out)
      : view_(*view), options_(options), out_(out) {}

  absl::Status Run() {
    for (session::PartitionId partition = 0; options_.sessions && partition < view_.partitions();
         ++partition) {
      view_.ForEachSession(partition,
                           [this](const session::SessionImage& image) { Session(image); });
      view_.ForEachEntry(partition, [&](const session::StoredEntry& stored) {
        if (const auto entry = DecodeClientEntry(partition, stored)) Entry(*entry);
      });
    }
    if (options_.sessions && options_.retained) {
      view_.ForEachEntry(session::kNodeEntries, [this](const session::StoredEntry& entry) {
        out_ << CatalogEntryJson(entry);
      });
    }
    if (!status_.ok() || !options_.retained) return status_;
    return view_.ForEachRetained(
        [this](const mqtt::Message& message) { out_ << RetainedJson(message); });
  }

  uint64_t sessions() const { return sessions_; }

 private:
  void Entry(const session::ClientEntry& entry) {
    if (!options_.client_id) out_ << ClientEntryJson(entry);
  }

  void Session(const session::SessionImage& image) {
    if (!status_.ok()) return;
    if (const auto entry = LegacyEntryOf(image)) return Entry(*entry);
    if (options_.client_id && *options_.client_id != image.client_id) return;
    ++sessions_;
    out_ << SessionJson(image, /*pretty=*/false);
    status_ = view_.ForEachQueued(image.key, [&](const session::StoredDelivery& delivery) {
      out_ << QueuedJson(image.client_id, delivery);
    });
  }

  storage::StoreView& view_;
  const ExportOptions& options_;
  std::ostream& out_;
  absl::Status status_;
  uint64_t sessions_ = 0;
};

}  // namespace

int ExportStore(const ExportOptions& options, std::ostream& out, std::ostream& err) {
  const auto view = storage::StoreView::Open(options.data_dir);
  if (!view.ok()) return Fail(std::string(view.status().message()), err);
  Export run(view->get(), options, out);
  if (const absl::Status status = run.Run(); !status.ok())
    return Fail(std::string(status.message()), err);
  if (options.client_id && run.sessions() == 0)
    return Fail("no session of client id '" + *options.client_id + "'", err);
  return kExitOk;
}

}  // namespace skein::ctl

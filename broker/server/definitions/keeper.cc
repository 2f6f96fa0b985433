#include "broker/server/definitions/keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/server/config/formats.h"
#include "broker/server/definitions/merge.h"

namespace skein::definitions {

Keeper::Keeper(catalog::Catalog* catalog, const config::Config& files, Logger* log)
    : catalog_(*catalog),
      log_(*log),
      files_(std::make_shared<const config::Config>(files)),
      formats_(config::FormatsOf(files)) {
  catalog_.AddKind(EntryKind::kDefinition, CheckRoom);
  catalog_.AddKind(EntryKind::kStreamFilters, [](const auto&...) { return absl::OkStatus(); });
  catalog_.Watch([this](const catalog::Update& update) { OnUpdate(update); });
}

void Keeper::Start(Ports ports, std::vector<PreparedConnector> connectors) {
  ports_ = std::move(ports);
  of_files_ = std::move(connectors);
  thread_ = std::thread([this] { Run(); });
}

void Keeper::Stop() {
  {
    const std::lock_guard lock(waking_);
    stopped_ = true;
  }
  woken_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Keeper::OnUpdate(const catalog::Update& update) {
  const auto concerns_definitions = [](const catalog::Write& write) {
    return write.kind == EntryKind::kDefinition || write.kind == EntryKind::kStreamFilters;
  };
  if (!update.replaced && std::ranges::none_of(update.writes, concerns_definitions)) return;
  ++updates_;
  Wake();
}

void Keeper::Wake() {
  {
    const std::lock_guard lock(waking_);
    due_ = true;
  }
  woken_.notify_one();
}

bool Keeper::IsBehind() {
  if (stopped_) return false;
  const bool behind = followed_ != updates_ || (!current_ && catalog_.IsCurrent());
  if (behind) Wake();
  return behind;
}

void Keeper::Run() {
  std::unique_lock lock(waking_);
  const auto is_woken = [this] { return due_ || stopped_; };
  while (!stopped_) {
    due_ = false;
    lock.unlock();
    const bool done = Follow();
    lock.lock();
    if (done) {
      woken_.wait(lock, is_woken);
    } else {
      woken_.wait_for(lock, std::chrono::milliseconds(kPollMs), is_woken);
    }
  }
}

bool Keeper::Follow() {
  const std::lock_guard lock(applying_);
  if (followed_ != updates_ || (!current_ && catalog_.IsCurrent())) Apply(/*for_files=*/false);
  if (!current_) return false;
  Progress now = progress_.Get();
  if (now.applied == now.on_shards) return true;
  if (!ports_.await_queues()) return false;
  now.applied = now.on_shards;
  progress_.Set(std::move(now));
  return true;
}

void Keeper::SetFiles(const config::Config& files, std::vector<PreparedConnector> connectors) {
  {
    const std::lock_guard lock(applying_);
    files_.Set(std::make_shared<const config::Config>(files));
    of_files_ = std::move(connectors);
    Apply(/*for_files=*/true);
    ports_.await_queues();
  }
  Wake();
}

void Keeper::Apply(bool for_files) {
  const uint64_t updates = updates_;
  const bool current = catalog_.IsCurrent();
  const catalog::Table table = catalog_.table();
  Merged merged = Merge(*files_.Get(), EntriesOf(table), current);
  const rules::Formats formats = config::FormatsOf(merged.config, formats_.Get());
  for (const auto& format : formats.all()) {
    if (!format->status().ok())
      merged.flaws["formats/" + format->spec().name] = std::string(format->status().message());
  }
  formats_.Set(formats);
  catalog::Batch edits = filter_history_.Follow(table, catalog_.Now(), &merged.config.streams);
  // After a failure, the next change of definitions or the next start tries again.
  if (current && !edits.changes.empty())
    catalog_.Submit(std::move(edits), [](const catalog::Outcome&) {});
  ports_.redefine(merged.config, formats, current);
  LogNewFlaws(merged.flaws);
  const catalog::Revision revision = RevisionOfDefinitions(table);
  progress_.Set({revision, std::min(progress_.Get().applied, revision), std::move(merged.flaws)});
  followed_ = updates;
  current_ = current;

  const bool changed =
      current && !std::ranges::equal(of_catalog_, merged.connectors, {}, &PreparedConnector::spec,
                                     &PreparedConnector::spec);
  if (!changed && !for_files) return;
  if (changed) {
    of_catalog_ = std::move(merged.connectors);
    ports_.await_peers(revision);
  }
  std::vector<PreparedConnector> all = of_files_;
  for (const PreparedConnector& each : of_catalog_) {
    const auto has_name = [&each](const auto& other) { return other.spec.name == each.spec.name; };
    if (std::ranges::none_of(of_files_, has_name)) all.push_back(each);
  }
  ports_.run_connectors(std::move(all), for_files);
}

void Keeper::LogNewFlaws(const std::map<std::string, std::string>& flaws) const {
  const Progress before = progress_.Get();
  for (const auto& [key, flaw] : flaws) {
    if (!before.flaws.contains(key))
      log_.Log(LogLevel::kError, "definition.unusable", {{"definition", key}, {"error", flaw}});
  }
}

}  // namespace skein::definitions

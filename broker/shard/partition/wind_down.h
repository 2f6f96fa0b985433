// The wait for the acknowledgements of one partition's clients, before its hand-over begins.
//
// Purpose: the partition is still served, so no publisher waits. Its clients are paused (see
// Dismissals) until none has a message in flight. While slow clients finish, the prompt ones get
// their messages again. Members of shared groups stay paused, so that they begin no new job.
// Owner: Handover, which calls Cancel() if the hand-over does not follow. Thread: confined to the
// shard. Source of the rules: docs/adr/0028.
//
//   kFirstPause -> kQuiet
//   kFirstPause -> kSlowClients -> kSlowDone -> kLastPause -> kQuiet
#pragma once

#include <cstdint>
#include <vector>

#include "broker/shard/clients/dismissals.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::partition {

class WindDown : private Uses<Env, ConnectionTable, SessionTable> {
 public:
  enum class Stage : uint8_t {
    kFirstPause,   // all are paused, for Dismissals::kPromptMs at most
    kSlowClients,  // only the slow clients and the members of groups are paused
    kSlowDone,     // the owner has to call PauseAll() again
    kLastPause,
    kQuiet,  // or the time is over
  };

  WindDown(Uses uses, clients::Dismissals* dismissals) : Uses(uses), dismissals_(*dismissals) {}

  // sessions: those of the partition. Call at the start, and in kSlowDone.
  void PauseAll(const std::vector<SessionRef>& sessions);
  void Poll();
  void Cancel();

  bool Is(Stage stage) const { return stage_ == stage; }
  bool pauses_all() const { return !Is(Stage::kSlowClients) && !Is(Stage::kSlowDone); }
  // Returns true if something else has held up the hand-over for too long to keep clients paused.
  bool IsOverdue() const { return env_.now >= paused_at_ + env_.options.move_wait_ms + kOverdueMs; }

 private:
  static constexpr TimeMs kOverdueMs = 3'000;

  Connection* Find(const SlotAndGeneration& client) {
    return connections_.Find(client.slot, client.generation);
  }
  // Removes the quiet clients from busy_. Returns true if some client owes an acknowledgement.
  bool ReviewBusy();
  void ResumePrompt();

  clients::Dismissals& dismissals_;
  Stage stage_ = Stage::kFirstPause;
  TimeMs paused_at_ = 0;
  std::vector<SlotAndGeneration> clients_;
  std::vector<SlotAndGeneration> busy_;
};

}  // namespace skein::shard::partition

// From a Spec to its Worker, with the adapters of its type. Thread: any.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/connectors/control.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/republisher.h"
#include "broker/net/event_loop.h"

namespace skein::connectors {

// Of a spec whose fields are each valid, with its secrets in it: what does not fit together, or
// cannot be read. The error begins with the field.
absl::Status CheckSpec(const Spec& spec);
// What is allowed, but hardly works as it was meant. No text has a secret in it.
std::vector<std::string> SpecWarnings(const Spec& spec);

// Needs a spec that has passed. All arguments outlive the worker.
std::unique_ptr<Worker> MakeWorker(const Spec& spec, LocalSessions* local, net::EventLoop* loop,
                                   SentRows* sent_rows, TenantCheck check_tenant);

// Of `timeout` in a trial, at most: an operator waits for it.
inline constexpr uint32_t kTrialMs = 2'000;

// See Control::Try(). Waits for the target. Needs a spec that has passed.
absl::StatusOr<Trial> TryMessage(Spec spec, mqtt::MessagePtr message,
                                 const rules::Formats& formats);

}  // namespace skein::connectors

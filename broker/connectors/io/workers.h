// From a Spec to its Worker, with the adapters of its type. Thread: any.
#pragma once

#include <memory>

#include "absl/status/status.h"
#include "broker/connectors/local_sessions.h"
#include "broker/net/event_loop.h"

namespace skein::connectors {

// Of a spec whose fields are each valid, with its secrets in it: what does not fit together, or
// cannot be read. The error begins with the field.
absl::Status CheckSpec(const Spec& spec);

// Needs a spec that has passed. All three outlive the worker.
std::unique_ptr<Worker> MakeWorker(const Spec& spec, LocalSessions* local, net::EventLoop* loop);

}  // namespace skein::connectors

// Applies the configured checks (rules::Checker) to a message. Thread: confined to the shard.
#pragma once

#include "broker/shard/env.h"

namespace skein::shard::publish {

// Counts and logs a failure.
inline rules::Checker::Verdict RunChecks(Env& env, const rules::Input& input) {
  rules::Checker::Verdict verdict = env.checks.Judge(input, &env.steps);
  verdict.Count();
  const mqtt::Origin& publisher = input.origin;
  if (!verdict.failed.empty() && env.ports.log->Enabled(LogLevel::kInfo) &&
      env.client_log.Admits(ClientLog::Kind::kPublish,
                            {{}, publisher.user_name, publisher.client_id}, env.now)) {
    env.Log(LogLevel::kInfo, "check.failed",
            {{"client_id", publisher.client_id},
             {"topic", input.message.topic},
             {"action", verdict.failed.back()->action()},
             {"error", verdict.why}});
  }
  return verdict;
}

}  // namespace skein::shard::publish

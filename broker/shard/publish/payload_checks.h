// Applies the configured checks (rules::Checker) to a message. Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/env.h"

namespace skein::shard::publish {

inline rules::Checker::Verdict JudgeByChecks(Env& env, const rules::Input& input) {
  return env.checks.Judge(env.definitions.Of(input.message.topic).checks, input, &env.steps);
}

// Counts and logs a failure.
inline void ReportChecks(Env& env, const rules::Checker::Verdict& verdict, std::string_view topic,
                         const mqtt::Origin& publisher) {
  verdict.Count();
  if (!verdict.failed.empty() && env.ports.log->Enabled(LogLevel::kInfo) &&
      env.client_log.Admits(ClientLog::Kind::kPublish,
                            {{}, publisher.user_name, publisher.client_id}, env.now)) {
    env.Log(LogLevel::kInfo, "check.failed",
            {{"client_id", publisher.client_id},
             {"topic", topic},
             {"action", verdict.failed.back()->action()},
             {"error", verdict.why}});
  }
}

// Judges and reports a message that no PUBLISH has brought.
inline rules::Checker::Verdict RunChecks(Env& env, const rules::Input& input) {
  rules::Checker::Verdict verdict = JudgeByChecks(env, input);
  ReportChecks(env, verdict, input.message.topic, input.origin);
  return verdict;
}

}  // namespace skein::shard::publish

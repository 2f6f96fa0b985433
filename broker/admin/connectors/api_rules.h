// What the admin API says about rules and checks. Nothing is published. Thread: any of the API's.
#pragma once

#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/shard/inspect/explain.h"

namespace skein::admin {

namespace inspect = shard::inspect;

// Reads the body of a trial: the fields of a publish, `client_id` and `user_name`.
absl::StatusOr<mqtt::MessagePtr> ReadTrialMessage(Json body);

// Adds `checks` and `rules` to an answer of explain, if the topic has any. With a payload it adds
// their results, too.
void ExplainRules(const ApiOptions& api, const inspect::ExplainQuery& query,
                  const inspect::Explanation& told, Json* answer);

}  // namespace skein::admin

// The kernel's services, for the header of a part. See uses.h.
#pragma once

#include "broker/base/timer_wheel.h"
#include "broker/routing/subscription_table.h"
#include "broker/shard/kernel/connection_table.h"
#include "broker/shard/kernel/diagnostics.h"
#include "broker/shard/kernel/end_cause.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/journal.h"
#include "broker/shard/kernel/module.h"
#include "broker/shard/kernel/per_connection.h"
#include "broker/shard/kernel/permissions.h"
#include "broker/shard/kernel/postbox.h"
#include "broker/shard/kernel/quota.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/kernel/tracing.h"
#include "broker/shard/topology/cluster_map.h"
#include "broker/shard/topology/partition.h"

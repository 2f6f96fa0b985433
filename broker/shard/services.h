// The kernel's services, for the header of a part. See uses.h.
#pragma once

#include "broker/base/timer_wheel.h"
#include "broker/routing/subscription_table.h"
#include "broker/shard/connection_table.h"
#include "broker/shard/diagnostics.h"
#include "broker/shard/env.h"
#include "broker/shard/journal.h"
#include "broker/shard/module.h"
#include "broker/shard/per_connection.h"
#include "broker/shard/permissions.h"
#include "broker/shard/postbox.h"
#include "broker/shard/quota.h"
#include "broker/shard/session_table.h"
#include "broker/shard/tracing.h"
#include "broker/topology/cluster_map.h"
#include "broker/topology/partition.h"

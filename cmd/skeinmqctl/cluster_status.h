// What `skeinmqctl cluster status` prints. Thread: pure.
#pragma once

#include <iosfwd>
#include <string>

#include "broker/admin/operations/cluster.h"

namespace skein::ctl {

void PrintClusterStatus(const ops::Cluster& status, std::ostream& out);
// What the cluster waits for, on one line.
std::string UnsettledText(const ops::Cluster& status);

}  // namespace skein::ctl

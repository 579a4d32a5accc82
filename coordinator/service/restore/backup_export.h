// Serves the download of a backup, which is a Raft snapshot. Every member can do so, even without a leader.
#pragma once

#include "coordinator/service/context/node_context.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Takes a snapshot of the applied state, and responds with its id and size.
void save_snapshot(const NodeContext& local, Callback<wire::SnapshotInfo> done);
void read_snapshot(const NodeContext& local, const wire::ReadSnapshotRequest& request,
                   Callback<wire::SnapshotData> done);

}  // namespace vow::services

// A stranded node's part in an emergency checkpoint (storage/rescue.h). The node's state stays as
// it is, so the job goes on from memory if the membership store comes back.
#pragma once

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/node_core.h"
#include "hemiola/train/worker.h"

namespace hemiola {

// In the node's loop: copies what the node holds. The work that it returns writes the copy and says
// how that went; it needs only `progress` and the names in `data`. REQUIRES: share.checkpoints.
Background::Work rescue_work(Stranded stranded, NodeCore& core, const NodeShare& share,
                             JobData data, Progress& progress);

}  // namespace hemiola

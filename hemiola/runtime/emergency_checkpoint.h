// Saves the job's state when it cannot continue and no ordinary checkpoint can be agreed on.
//
// That happens when nodes and the membership store are lost together: the surviving nodes may not
// form a new membership, but between them they still have every row or its backup. Each writes what
// it has into a file of its own, and the first of them combines these files into a checkpoint.
#pragma once

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/node_core.h"
#include "hemiola/runtime/generation.h"
#include "hemiola/storage/background.h"

namespace hemiola::runtime {

// Copies this node's rows now, in the node's event loop, and returns the work of writing them.
// `generation` is the node's state under its last membership (generation.h). REQUIRES:
// generation.checkpoints is set.
Background::Work emergency_checkpoint(BlockedJob blocked, NodeCore& core,
                                      const NodeGeneration& generation,
                                      const Declarations& declared, EventStream& events);

}  // namespace hemiola::runtime

// Divides an evaluation among the workers without the scheduler.
#pragma once

#include <functional>

#include "hemiola/block.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// Collective. Under "rotate" a part goes to the node that has its partition, if that is known.
void for_each_local_part(WorkerGeneration& generation, const Evaluation& evaluation,
                         const std::function<void(uint32_t part)>& evaluate_part);

}  // namespace hemiola::runtime

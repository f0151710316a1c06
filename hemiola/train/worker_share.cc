// What the workers of a node share: the plans of their passes.
#include <utility>

#include "hemiola/train/worker.h"

namespace hemiola {

NodeShare::NodeShare(const Task& t, TableSet& set, const RunSettings& s, uint32_t planned_workers)
    : task(t), tables(set), settings(s), earlier(set.place().workers_per_node) {
  BlockPlan blocks = task.plan(planned_workers);
  blocks.stays = settings.blocks_stay;
  // After a death the dealer must not send the pieces of the living around.
  if (set.rotated() && set.homes().begun) {
    const Partition& pieces = set.rows(TableId{0}).partition();
    for (Key k{0}; k.value < pieces.rows(); ++k.value)
      blocks.homes.push_back(pieces.owner(k).value);
  }
  plan = std::make_shared<const BlockPlan>(std::move(blocks));
  for (const BlockSpec& block : plan->blocks) examples_per_epoch += block.examples;
  BlockPlan parts;
  parts.blocks.assign(task.evaluation_parts(), BlockSpec{.examples = 1});
  evaluation_plan = std::make_shared<const BlockPlan>(std::move(parts));
}

}  // namespace hemiola

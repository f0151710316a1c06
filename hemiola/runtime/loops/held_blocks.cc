#include "hemiola/runtime/loops/held_blocks.h"

#include <map>
#include <set>
#include <utility>

#include "hemiola/runtime/rows/owned_keys.h"

namespace hemiola::runtime {
namespace {

constexpr uint32_t kNoBlock = UINT32_MAX;

// Divides the half-done blocks among the workers, before any of them pushes in this generation.
// `count` is unknown to a worker that may be outside of the loop, but not to all.
void plan_repeats(WorkerGeneration& generation, const Declarations& declared,
                  const BlockStamps& stamps, std::optional<size_t> count, uint32_t own_block) {
  std::vector<double> loop(3);
  if (count) loop = {1, static_cast<double>(stamps.blocks_before()), static_cast<double>(*count)};
  loop = generation.sum(std::move(loop));
  const auto first_block = static_cast<uint64_t>(loop[1] / loop[0]);
  std::vector<bool> is_unfinished(static_cast<size_t>(loop[2] / loop[0]));
  for (uint32_t b = 0; b < is_unfinished.size(); ++b) is_unfinished[b] = !generation.log().has(b);

  std::set<StampedBlock> unfinished;
  for (TableId table{0}; table.value < declared.tables().size(); ++table.value) {
    if (!declared.table(table).exactly_once) continue;
    for (const PartitionView& partition : own_partitions(generation, table)) {
      collect_stamps(partition, declared.table(table).length, first_block, is_unfinished,
                     unfinished);
    }
  }
  std::vector<uint32_t> pairs;
  for (const StampedBlock& stamp : unfinished)
    pairs.insert(pairs.end(), {stamp.worker, stamp.block});
  pairs = generation.all_gather(pairs);
  for (size_t i = 0; i < pairs.size(); i += 2) unfinished.insert({pairs[i], pairs[i + 1]});

  pairs = generation.all_gather({stamps.worker(), own_block});
  std::map<uint32_t, std::optional<uint32_t>> held;
  for (size_t i = 0; i < pairs.size(); i += 2) {
    held[pairs[i]] = pairs[i + 1] == kNoBlock ? std::nullopt : std::optional(pairs[i + 1]);
  }

  Repeats repeats = assign_repeats(held, unfinished);
  const std::vector<uint32_t>& own = repeats.blocks[stamps.worker()];
  generation.blocks.repeats = {own.begin(), own.end()};
  generation.blocks.pauses_after_repeats = repeats.need_pause;
  for (const StampedBlock& stamp : unfinished) generation.blocks.held.insert(stamp.block);
}

}  // namespace

void share_held_blocks(WorkerGeneration& generation, const Declarations& declared,
                       const BlockStamps& stamps, const std::vector<uint32_t>& own, size_t count) {
  const std::vector<uint32_t> all = generation.all_gather(own);
  generation.blocks.held_pass = generation.log().pass();
  generation.blocks.held = {all.begin(), all.end()};
  if (!declared.has_stamps() || all.empty()) return;
  if (own.empty()) return plan_repeats(generation, declared, stamps, std::nullopt, kNoBlock);
  plan_repeats(generation, declared, stamps, count, own.back());
}

void prepare_stamps(WorkerGeneration& generation, const Declarations& declared,
                    const BlockStamps& stamps, size_t count) {
  if (generation.closed_last_pass) {
    // Nobody pushes until every log has reached this pass, so no other pass has half-done blocks.
    generation.sum({});
  } else if (!generation.node.first_pass && generation.blocks.held.empty()) {
    // No worker could describe the loop when the generation began, and none is busy with a block.
    plan_repeats(generation, declared, stamps, count, kNoBlock);
  }
}

}  // namespace hemiola::runtime

#include "hemiola/runtime/rows/exact_tables.h"

#include <algorithm>
#include <memory>

#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/steps/node_steps.h"

namespace hemiola::runtime {
namespace {

PartitionView copy_of_weights(const AveragedValues& weights, const TableSpec& spec) {
  copy_from_model(weights);
  const auto rows = std::make_shared<std::vector<float>>(size_t{spec.rows} * spec.row_length);
  std::ranges::copy(weights.values, rows->begin());
  PartitionView view{.rows = spec.rows,
                     .row_length = spec.row_length,
                     .chunks = {rows->data()},
                     .stride = spec.row_length,
                     .key_step = 1,
                     .memory = rows};
  view.frozen_copy = [view] { return view; };
  return view;
}

}  // namespace

std::vector<ShardContent> shards_of_exact_tables(WorkerGeneration& generation,
                                                 const Declarations& declared,
                                                 bool for_checkpoint) {
  std::vector<PartitionView> weights;
  for (const DeclaredReplica& replica : declared.replicas()) {
    if (generation.is_leader())
      weights.push_back(copy_of_weights(replica.memory, declared.table(*replica.table).spec));
  }
  std::vector<ShardContent> shards;
  for (TableId table{0}; table.value < declared.tables().size(); ++table.value) {
    shards.emplace_back(declared.table(table).spec,
                        table.value < declared.exact_steps()->tables.size()
                            ? generation.node.steps->rows->views_to_save(table, for_checkpoint)
                            : weights);
  }
  return shards;
}

uint64_t room_for_exact_rows(const steps::HeldRows& rows, MemoryWatch& memory, Instant now) {
  return std::min(room_for_rows_in(rows.memory_limit), memory.room_now(rows.bytes, now));
}

void watch_exact_tables(WorkerGeneration& generation) {
  steps::HeldRows* const rows = generation.node.exact_rows;
  if (!rows) return;
  MemoryWatch& memory = *generation.node.memory;
  rows->room = room_for_exact_rows(*rows, memory, generation.port.now());
  if (!rows->can_make_room) generation.stop_if_short_of_memory();
  while (rows->frozen_bytes() > rows->memory_limit / 16) {
    const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
    generation.port.sleep(milliseconds(10));
  }
}

}  // namespace hemiola::runtime

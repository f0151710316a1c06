#include "hemiola/runtime/emergency_checkpoint.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/storage/survivor_rows.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::runtime {
namespace {

// Collects the rows that this node owns, and the backups that may be the only copy left. A row that
// is migrating between two nodes is still among the backups of its previous owner.
SurvivorRows survivor_rows_of(const TableSet& tables, const BackupStore* backups,
                              bool backs_up_lost_node) {
  const uint32_t nodes_covered = tables.any_due() ? 0 : backs_up_lost_node && backups ? 2 : 1;
  SurvivorRows held{std::vector<SurvivorRows::Table>(tables.in_model()), nodes_covered};
  for (TableId t{0}; t.value < tables.size(); ++t.value) {
    const Rows& rows = tables.rows(t);
    SurvivorRows::Table& table = held.tables[tables.model_table_of(t).value];
    const auto add = [&](Key key, uint32_t freshness, const float* row) {
      rows.options().each_in(key, row, [&](Key k, auto one) { table.add(k, freshness, one); });
    };
    for (Key k{0}; k.value < rows.partition().rows(); ++k.value) {
      if (const float* own = rows.if_owned(k)) {
        add(k, UINT32_MAX, own);
      } else if (backups && (backs_up_lost_node || rows.adapts())) {
        const auto found = backups->find(t, k);
        if (found.row) add(k, found.moves, found.row);
      }
    }
  }
  return held;
}

// A replica may be in the middle of an averaging round, so the model's values are taken from the
// last mean. Only the optimiser state comes from this node's first replica.
SurvivorRows survivor_rows_of(const ReplicaSet& replicas) {
  const ReplicaLayout& layout = replicas.layout();
  const float* own = replicas.of(replicas.place().first_worker()).rows();
  SurvivorRows held{std::vector<SurvivorRows::Table>(layout.tables().size()),
                    replicas.place().nodes};
  for (TableId t{0}; t.value < held.tables.size(); ++t.value) {
    const TableSpec& spec = layout.tables()[t.value];
    SurvivorRows::Table& table = held.tables[t.value];
    for (Key k{0}; k.value < spec.rows; ++k.value) {
      const size_t at = layout.table_at(t) + k.value * layout.stride(t);
      table.add(k, 0, {own + at, spec.row_length});
      std::copy_n(replicas.mean() + at, spec.values(), table.rows.end() - spec.row_length);
    }
  }
  return held;
}

Manifest manifest_at(ProgressLog log, const NodeGeneration& generation, uint64_t examples) {
  Manifest manifest = generation.checkpoints->about();
  manifest.nodes = generation.tables.place().nodes;
  manifest.workers = generation.tables.place().workers_per_node;
  manifest.examples = examples;
  manifest.epochs = generation.archive->complete_at(log.pass());
  // The last mean may lack the updates of blocks that are logged as done, so they are repeated.
  if (generation.replicas) log.forget_done_blocks();
  manifest.progress_log = std::move(log);
  return manifest;
}

void await_files(const std::vector<std::string>& files) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  for (const std::string& file : files) {
    for (; !is_there(file); std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
      if (std::chrono::steady_clock::now() > until) throw Error("no node has written " + file);
    }
  }
}

}  // namespace

Background::Work emergency_checkpoint(BlockedJob blocked, NodeCore& core,
                                      const NodeGeneration& generation,
                                      const Declarations& declared, EventStream& events) {
  const JobData data = declared.job_data();
  const Place& place = generation.tables.place();
  const std::string folder = generation.checkpoints->folder();
  const auto file_of = [&](uint32_t rank) {
    return folder + "/rescue-" + std::to_string(blocked.membership.members[rank].instance) + "-" +
           std::to_string(blocked.membership.generation.value) + ".safetensors";
  };
  std::vector<std::string> files;
  for (uint32_t rank = 0; rank < place.nodes; ++rank) {
    if (!blocked.lost[rank]) files.push_back(file_of(rank));
  }
  const std::string own = file_of(place.self.value);
  if (generation.replicas) {  // all nodes have the same mean
    if (own != files[0]) return [](const auto&) {};
    files.resize(1);
  }
  const bool backs_up_lost_node = blocked.lost[(place.self.value + place.nodes - 1) % place.nodes];
  const auto* table = static_cast<TableStateMachine*>(core.machine(StateMachineId::table));
  SurvivorRows held =
      generation.replicas
          ? survivor_rows_of(*generation.replicas)
          : survivor_rows_of(generation.tables, table->whole_backups(), backs_up_lost_node);
  return [=, &events, held = std::move(held),
          manifest = manifest_at(std::move(blocked.progress_log), generation,
                                 declared.description().examples)](const auto&) {
    try {
      write_survivor_rows(own, held);
      if (own != files[0]) return;
      await_files(files);
      events.log(Level::warning, "an emergency checkpoint of epoch " +
                                     std::to_string(manifest.epoch()) + " is in " +
                                     merge_survivor_rows(folder, files, manifest, data));
    } catch (const std::exception& error) {
      events.log(Level::warning, std::string("no emergency checkpoint: ") + error.what());
    }
    for (const std::string& file : files) std::remove(file.c_str());
  };
}

}  // namespace hemiola::runtime

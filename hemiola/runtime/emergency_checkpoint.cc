#include "hemiola/runtime/emergency_checkpoint.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/storage/rescue.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::runtime {
namespace {

// A row on its way between two nodes is still among the backups of the one that gave it.
SurvivorRows remains_of(const TableSet& tables, const BackupStore* backups, bool backs_lost) {
  SurvivorRows remains{std::vector<SurvivorRows::Table>(tables.in_model()), tables.any_due() ? 0U
                                                                            : backs_lost && backups
                                                                                ? 2U
                                                                                : 1U};
  for (TableId t{0}; t.value < tables.size(); ++t.value) {
    const Rows& rows = tables.rows(t);
    SurvivorRows::Table& table = remains.tables[tables.model_table_of(t).value];
    const auto add = [&](Key key, uint32_t fresh, const float* row) {
      rows.options().each_in(key, row, [&](Key k, auto one) { table.add(k, fresh, one); });
    };
    for (Key k{0}; k.value < rows.partition().rows(); ++k.value) {
      if (const float* own = rows.if_owned(k)) {
        add(k, UINT32_MAX, own);
      } else if (backups && (backs_lost || rows.adapts())) {
        const auto found = backups->find(t, k);
        if (found.row) add(k, found.moves, found.row);
      }
    }
  }
  return remains;
}

// A replica may be in the middle of a round, so the last mean counts.
SurvivorRows remains_of(const ReplicaSet& replicas) {
  const ReplicaLayout& layout = replicas.layout();
  const float* own = replicas.of(replicas.place().first_worker()).rows();
  SurvivorRows remains{std::vector<SurvivorRows::Table>(layout.tables().size()),
                       replicas.place().nodes};
  for (TableId t{0}; t.value < remains.tables.size(); ++t.value) {
    const TableSpec& spec = layout.tables()[t.value];
    SurvivorRows::Table& table = remains.tables[t.value];
    for (Key k{0}; k.value < spec.rows; ++k.value) {
      const size_t at = layout.table_at(t) + k.value * layout.stride(t);
      table.add(k, 0, {own + at, spec.row_length});
      std::copy_n(replicas.mean() + at, spec.values(), table.rows.end() - spec.row_length);
    }
  }
  return remains;
}

Manifest manifest_at(ProgressLog log, const NodeGeneration& generation, uint64_t examples) {
  Manifest manifest = generation.checkpoints->about();
  manifest.nodes = generation.tables.place().nodes;
  manifest.workers = generation.tables.place().workers_per_node;
  manifest.examples = examples;
  manifest.epochs = generation.archive->complete_at(log.pass());
  // Only tables protect the blocks that count as done.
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

Background::Work emergency_checkpoint(Stranded stranded, NodeCore& core,
                                      const NodeGeneration& generation,
                                      const Declarations& declared, EventStream& events) {
  const JobData data = declared.job_data();
  const Place& place = generation.tables.place();
  const std::string folder = generation.checkpoints->folder();
  const auto file_of = [&](uint32_t rank) {
    return folder + "/rescue-" + std::to_string(stranded.membership.members[rank].instance) + "-" +
           std::to_string(stranded.membership.generation.value) + ".safetensors";
  };
  std::vector<std::string> files;
  for (uint32_t rank = 0; rank < place.nodes; ++rank) {
    if (!stranded.lost[rank]) files.push_back(file_of(rank));
  }
  const std::string own = file_of(place.self.value);
  if (generation.replicas) {  // all nodes have the same mean
    if (own != files[0]) return [](const auto&) {};
    files.resize(1);
  }
  const bool backs_lost = stranded.lost[(place.self.value + place.nodes - 1) % place.nodes];
  const auto* table = static_cast<TableStateMachine*>(core.machine(StateMachineId::table));
  SurvivorRows remains = generation.replicas
                             ? remains_of(*generation.replicas)
                             : remains_of(generation.tables, table->whole_backups(), backs_lost);
  return [=, &events, remains = std::move(remains),
          manifest = manifest_at(std::move(stranded.progress_log), generation,
                                 declared.description().examples)](const auto&) {
    try {
      write_survivor_rows(own, remains);
      if (own != files[0]) return;
      await_files(files);
      events.log(Level::warning, "an emergency checkpoint of epoch " +
                                     std::to_string(manifest.epoch()) + " is in " +
                                     rescue(folder, files, manifest, data));
    } catch (const std::exception& error) {
      events.log(Level::warning, std::string("no emergency checkpoint: ") + error.what());
    }
    for (const std::string& file : files) std::remove(file.c_str());
  };
}

}  // namespace hemiola::runtime

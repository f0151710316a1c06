// Imitates the nodes of a job, which take checkpoints but do not train.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/io/faulty_disk_for_test.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {

// A job whose tables show in which epoch they were saved. In epoch e every float of row k,
// including the optimiser's state, is k + 1000 e.
struct CheckpointedJob {
  // With `separate_disks`, the folders of all nodes but the first have their rank appended.
  CheckpointedJob(const std::string& folder, uint32_t nodes, const FileStore& store = disk(),
                  CheckpointOptions options = {}, bool separate_disks = false) {
    for (uint32_t n = 0; n < nodes; ++n) {
      options.folder = folder + (separate_disks && n > 0 ? std::to_string(n) : "");
      sets.push_back(test_tables(shapes(), n, nodes));
      checkpoints.push_back(std::make_unique<Checkpoints>(
          options, base_manifest(), data(), /*elapsed=*/0,
          [this](Level, const std::string& line) { logged.push_back(line); }, store,
          [this](const std::string& saved_in) { saved.push_back(saved_in); }));
    }
  }

  static std::vector<TestTable> shapes() {
    return {{.name = "words",
             .rows = std::vector<std::vector<float>>(23, {0, 0, 0}),
             .state_columns = 2},
            {.name = "plain", .rows = std::vector<std::vector<float>>(5, {0})}};
  }
  static Manifest base_manifest() {
    Manifest m;
    m.job = "job";
    m.model = "mf";
    m.scheme = "bsp";
    m.seed = 3;
    m.tables = stored_tables(data());
    return m;
  }
  static JobData data() {
    return {.tables = {{.spec = {.name = "words", .rows = 23, .row_length = 5, .value_columns = 3}},
                       {.spec = {.name = "plain", .rows = 5, .row_length = 1}}}};
  }
  static float value(uint64_t key, uint32_t epoch) {
    return static_cast<float>(key + 1000 * epoch);
  }

  // Simulates one more epoch, and then writes a checkpoint.
  void epoch() {
    elapsed += 1;
    progress_log.close(progress_log.pass(), {.blocks = {0.5, 10}, .ended = elapsed});
    progress_log.close(progress_log.pass(), {.ended = elapsed});
    const uint32_t now = progress_log.pass() / 2;
    records.resize(now, {.elapsed = elapsed});
    for (const auto& set : sets) {
      for (uint32_t t = 0; t < set->size(); ++t) {
        for_each_owned_row(*set, t, [&](Key key, std::span<float> row) {
          std::ranges::fill(row, value(key.value, now));
        });
      }
    }
    test::TransferNodes nodes(static_cast<uint32_t>(sets.size()));
    Checkpoints::Plan plan{.generation = Generation{1}, .members = nodes.membership.members};
    for (const auto& own : checkpoints) plan.number = std::max(plan.number, own->next_number());
    nodes.run([&](uint32_t rank, WorkerPort& port) {
      Manifest manifest = base_manifest();
      manifest.examples = 10;
      manifest.progress_log = progress_log;
      manifest.epochs = records;
      Snapshot own = rank == 0 ? program_state : Snapshot();
      if (!own.parts.empty()) manifest.program_file.name = own.parts[0].name;
      for (Part& part : parts_of_tables(shards_of(*sets[rank]), rank)) own.parts.push_back(part);
      if (rank % 2 == 1) own.detach();
      plan.rank = rank;
      checkpoints[rank]->begin(plan, manifest, own, port);
      while (checkpoints[rank]->is_busy()) port.sleep(milliseconds(1));
    });
  }

  std::vector<std::unique_ptr<TableSet>> sets;  // by node
  Snapshot program_state;
  std::vector<std::string> logged;
  std::vector<std::string> saved;  // the folders of the checkpoints that were reported as saved
  std::vector<std::unique_ptr<Checkpoints>> checkpoints;  // by node
  ProgressLog progress_log;
  std::vector<EpochRecord> records;
  double elapsed = 0;  // the simulated training time in seconds
};

}  // namespace hemiola

// A user's script of random shape, which checks docs/concepts/joining-and-resuming.md as it runs.
//
// Its model is an array of *cells*. Every block, step and other change adds 1 to a cell of its own,
// in program order. So wherever the contract promises the job's model, the cells before the
// position are 1 and those after it are 0, whatever stops, failures and resumes came before.
// Averaging dilutes what one worker adds, so there a trained cell only has to be positive.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "hemiola/run.h"

namespace hemiola::swarm {

enum class ModelKind : uint8_t {
  table,
  replica_in_table,
  borrowed_replica,
  exact_steps,
  local_steps
};
inline constexpr const char* kModelNames[] = {"table", "replica in a table", "borrowed replica",
                                              "exact steps", "local steps"};

// Negative controls. Each has the effect that a defect of the runtime would have.
enum class Defect : uint8_t {
  none,
  variables_not_restored,
  repeated_push_counts,
  push_dropped,
  swapped_at_boundary,
  pruned_in_checkpoint,
  last_checkpoint_missing,
};

inline constexpr double kSecondsPerCell = 0.02;  // for the whole job, on any number of workers

struct Script {
  enum class Outer : uint8_t { counted, endless, none };

  ModelKind model = ModelKind::table;
  Outer outer = Outer::counted;
  int max_epochs = 1;
  uint32_t loops = 1;   // in an epoch
  uint32_t length = 1;  // of each of them, in blocks or steps
  int breaks_after_epoch = -1;
  bool breaks_steps = false;
  bool works_before_loop = false;
  bool edits_at_top = false, pushes_at_top = false, evaluates_at_top = false;
  bool evaluates_in_step = false, evaluates_after_loops = false;
  bool swaps_weights = false;  // in each evaluation
  bool requests_checkpoints = false;
  Defect defect = Defect::none;

  // These may change when the job resumes.
  int epochs = 1;
  bool prunes_at_end = false, pushes_at_end = false;

  bool has_steps() const { return model >= ModelKind::exact_steps; }
  uint32_t cells_per_epoch() const { return edits_at_top + loops * length; }
  uint32_t first_cell_of(int epoch) const { return works_before_loop + epoch * cells_per_epoch(); }
};

// What the processes of all runs of one job share with the test.
struct Witness {
  void require(bool holds, const std::string& otherwise) {
    if (!holds && error.empty()) error = otherwise;
  }

  std::string error;                // the first violation
  std::set<std::string> reached;    // names of the cases that the job has met
  std::map<uint32_t, double> sums;  // the last result of sum() at each cell
  std::set<uint32_t> saved;         // cells whose training must be in the checkpoint
  int workers_killed = 0;           // at most
  bool may_drop_work = false;       // DiLoCo does, of a worker whose step outlasts a whole round
  int most_epochs = 0;              // of any run

  struct CurrentRun {
    int workers_started = 0;
    std::string follows;          // how the previous run ended
    std::set<uint32_t> trained;   // cells
    bool is_swapped = false;      // in the process that swapped or restored its weights last
    float first_cell_at_end = 0;  // after pruning
    std::function<void(double now)> on_work;  // optional: called wherever the script takes time
  } run;
};

void run_script(Run& run, const Script& script, Witness& witness);

}  // namespace hemiola::swarm

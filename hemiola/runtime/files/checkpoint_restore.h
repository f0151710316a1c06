// Resuming from a checkpoint: how much of it a job can use, and how a node loads it.
//
// A model consists of *tables*, which are matrices of parameters. The *scheme* is the method by
// which the workers synchronise the model. Some schemes spread the tables over the nodes, as on a
// parameter server. Under an *averaging scheme*, each worker instead trains a *replica* (a complete
// copy of the model), and the replicas are averaged.
//
// The numbers of nodes and workers, the scheme and even the set of rows in a table (for example,
// after new users were added to the data) may differ from those of the run that wrote the
// checkpoint. The parameters are always restored. A scheme may keep further state, such as
// error-feedback residuals or the momentum with which it applies the replicas' mean change. That
// state is restored only as far as it is still valid for the new scheme, settings and numbers of
// nodes and workers. It is never restored if the replicas are arrays of the user's program.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/average/state_machine.h"
#include "hemiola/cluster/progress_log.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/table/table_set.h"

namespace hemiola::runtime {

// How much of the checkpoint is restored.
enum class RestoreScope : uint8_t {
  all,       // the parameters, and all else that the scheme has saved for each worker
  replicas,  // averaging schemes: the replicas and the scheme's momentum, but no other state
  model,     // averaging schemes: every replica starts from the mean of the saved replicas
};
struct ResumePlan {
  RestoreScope scope = RestoreScope::all;
  std::string text;  // tells the user what is restored, and why the rest is not; may be empty
};
// Decides how much to restore. `manifest` is the checkpoint's description of its contents, and
// `config` has the settings of the resuming job. `borrows_replicas` says that the replicas are
// *borrowed*: they are arrays that the user's program owns, and that Hemiola averages in place.
ResumePlan resume_plan(const Manifest& manifest, const EngineConfig& config,
                       bool borrows_replicas = false);

// A checkpoint or saved model that is open for a run to continue from.
struct Resumed {
  CheckpointReader checkpoint;
  ResumePlan plan;
  // A message for the user on how the training data differ from the checkpoint's, and what that
  // means for the run. It may be empty.
  std::string text;

  // The record of the work that was finished when the checkpoint was taken.
  const ProgressLog& log() const { return *checkpoint.manifest().progress_log; }
};
// Opens the checkpoint at `path`. `declared` describes the tables that the user's program has asked
// for. Throws Error if the saved tables are incompatible with them, for example in their names or
// the length of their rows.
std::unique_ptr<const Resumed> open_checkpoint(const EngineConfig& config,
                                               const Declarations& declared,
                                               const std::string& path);

// The nodes with which a resumed job begins call these. If the tables are on a parameter server,
// each calls restore_tables() before it begins to exchange rows with other nodes. If the tables are
// averaged, each calls restore_replicas() after it has created `machine`, the state machine that
// does the averaging.
void restore_tables(const CheckpointReader& checkpoint, TableSet& tables);
void restore_replicas(const CheckpointReader& checkpoint, RestoreScope scope, ReplicaSet& replicas,
                      AverageStateMachine& machine);

// Fills the arrays that are a worker's borrowed replicas (program_replicas.h). The checkpoint
// stores each as a table.
void restore_borrowed(const CheckpointReader& checkpoint, const Declarations& declared);

}  // namespace hemiola::runtime

// How much of a checkpoint a job can use, and how a node loads it.
//
// The numbers of nodes and workers, the scheme and a table's set of rows may have changed.
// Parameters are always restored. A scheme's own state (residuals, outer momentum) is restored as
// far as it is still valid, and never for borrowed replicas.
#pragma once

#include <memory>
#include <string>

#include "hemiola/average/state_machine.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/table/table_set.h"

namespace hemiola::runtime {

enum class RestoreScope : uint8_t {
  all,       // the parameters, and all else that the scheme has saved for each worker
  replicas,  // averaging schemes: the replicas and the scheme's momentum, but no other state
  model,     // averaging schemes: every replica starts from the mean of the saved replicas
};
struct ResumePlan {
  RestoreScope scope = RestoreScope::all;
  std::string text;  // tells the user what is restored, and why the rest is not; may be empty
};
ResumePlan resume_plan(const Manifest& manifest, const EngineConfig& config,
                       bool borrows_replicas = false);

struct Resumed {
  CheckpointReader checkpoint;
  ResumePlan plan;
  // Tells the user how the training data differ from the checkpoint's; may be empty.
  std::string text;

  const ProgressLog& log() const { return *checkpoint.manifest().progress_log; }
};
// Also opens a saved model. Throws Error if its tables do not fit `declared`.
std::unique_ptr<const Resumed> open_checkpoint(const EngineConfig& config,
                                               const Declarations& declared,
                                               const std::string& path);

// `checkpoint` must outlive the result.
std::unique_ptr<RowSource> rows_of(const CheckpointReader& checkpoint);
// For the nodes with which a resumed job begins, before they exchange any rows.
void restore_tables(const CheckpointReader& checkpoint, TableSet& tables);
void restore_replicas(const CheckpointReader& checkpoint, RestoreScope scope, ReplicaSet& replicas,
                      AverageStateMachine& machine);

void restore_borrowed(const CheckpointReader& checkpoint, const Declarations& declared);

}  // namespace hemiola::runtime

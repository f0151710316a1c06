// Resuming from a checkpoint: whether a job may, and how its state is restored.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "hemiola/average/state_machine.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/table/rows/table_set.h"
#include "job/job.h"
#include "models/task.h"

namespace hemiola {

// Throws Error, one sentence that names the setting, if the checkpoint's job had other data,
// another model, or other settings of [train] than this one. The numbers of nodes, workers and
// epochs may differ, and so may [sync].
void require_fits(const Manifest& manifest, const Job& job);

// The same check for LoadedTask::chosen_settings. They can differ only under etcd, where a node
// loads its data before it knows which checkpoint is resumed.
void require_same_choices(const Manifest& manifest, const Job& job,
                          const std::map<std::string, std::string>& chosen);

// How much of the checkpoint is restored.
enum class Resuming : uint8_t {
  all,       // the state of every worker
  replicas,  // under averages: the replicas and the momentum, without what else the scheme stores
  model,     // under averages: every replica starts from the mean
};
struct ResumePlan {
  Resuming what = Resuming::all;
  std::string text;  // for people: what is restored, and why not all
};
// REQUIRES: require_fits() has accepted the job.
ResumePlan resume_plan(const Manifest& manifest, const Job& job);

// On each node, right after its table or average machine was made.
void restore(const CheckpointReader& checkpoint, TableSet& tables);
void restore(const CheckpointReader& checkpoint, Resuming what, ReplicaSet& replicas,
             AverageStateMachine& machine);

}  // namespace hemiola

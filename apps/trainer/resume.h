// Decides whether a built-in model may continue from a checkpoint or a saved model, and reads what
// is needed to interpret the data as before.
#pragma once

#include <string>

#include "hemiola/unstable/storage/manifest.h"
#include "trainer/trainer.h"

namespace hemiola {

// Throws Error if a checkpoint differs from `job` in a setting that affects what is learnt;
// may_differ() in resume.cc lists the others. A saved model need only have the same model.kind.
void require_compatible(const Manifest& manifest, const Job& job);

// Implements Description::on_resume: decides whether to continue at the checkpoint's epoch or to
// count from the beginning. Throws Error in these cases:
// - A setting that was chosen from the data, or the set of classes, differs from the checkpoint's.
// - The data need an InheritedState but were loaded without it. This happens only with an external
//   membership store, where a node loads its data before it knows the checkpoint.
// - A run with a fixed number of epochs is resumed on the same data with early stopping, but has
//   already stopped improving.
ResumeChoice choose_how_to_resume(const Manifest& checkpoint, bool other_data, const Job& job,
                                  const LoadedTask& loaded, const TrainingPlan& plan);

// The result is empty if there is no checkpoint. The earlier saved model is looked for in this
// run's `own_folder` if the checkpoint belongs to it but is stored elsewhere (checkpoint.dir).
InheritedState read_inherited_state(const Model& model, const std::string& checkpoint,
                                    const std::string& own_folder);

}  // namespace hemiola

// Whether a built-in model may continue from a checkpoint or a saved model, and what it needs from
// that source to read its data in the same way as before.
#pragma once

#include <string>

#include "hemiola/storage/manifest.h"
#include "trainer/trainer.h"

namespace hemiola {

// Throws Error, with one sentence that names the setting, if the checkpoint that `manifest`
// describes is of a different model or differs in a setting that decides what is learnt. The
// numbers of nodes, workers and epochs may differ, and so may the settings of [sync], which say how
// workers synchronise. A saved model only has to be of the same kind.
void require_fits(const Manifest& manifest, const Job& job);

// Decides whether a resumed run continues or starts its epochs again, for the callback
// Description::on_resume. `other_data` says that the data differ from those of the checkpoint. It
// also checks the settings that were chosen from the data. These can differ only when the nodes
// coordinate through etcd, where a node loads its data before it knows the checkpoint.
ResumeChoice choose_how_to_resume(const Manifest& checkpoint, bool other_data, const Job& job,
                                  const LoadedTask& loaded, const TrainingPlan& plan);

// The names of rows, the named numbers that the model saved about its data (Task::facts()) and the
// settings in a checkpoint; nothing if the path is empty.
Learnt learnt_before(const std::string& checkpoint);

}  // namespace hemiola

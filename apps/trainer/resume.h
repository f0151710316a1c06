// Decides whether the training of one of Hemiola's built-in models may continue from a checkpoint
// or a saved model, and reads from that source what is needed to interpret the data in the same way
// as before. A Job holds the settings of the training that is about to start, and a Manifest
// describes the contents of a checkpoint or a saved model.
#pragma once

#include <string>

#include "hemiola/storage/manifest.h"
#include "trainer/trainer.h"

namespace hemiola {

// Throws Error, with one sentence that names the setting, if the checkpoint that `manifest`
// describes is of a different kind of model than `job`, or differs from it in a setting that
// affects what is learnt. Some settings may differ, among them the numbers of nodes, workers and
// epochs, the paths of the data, the L2 penalty, and the settings `sync.*`, which say how workers
// synchronise. If `manifest` describes a saved model, only the kind of model (the setting
// model.kind) must be the same.
void require_compatible(const Manifest& manifest, const Job& job);

// Decides whether a resumed training continues at the checkpoint's epoch or counts its epochs from
// the beginning again. Hemiola's library asks for this decision through the callback
// Description::on_resume. `other_data` says that the data differ from those of the checkpoint,
// `loaded` holds the model's training code and its data, and `plan` says how long to train.
//
// Throws Error in these cases:
// - A setting that was chosen automatically from the data, or a classifier's set of classes,
//   differs from the checkpoint's.
// - The data need the result of read_inherited_state(), for example because their mean rating has
//   changed, but were loaded without it. This happens only if the list of nodes is kept in etcd or
//   a shared folder, because a node then loads its data before it knows the checkpoint.
// - A run with a fixed number of epochs is resumed on the same data with early stopping, but has
//   already stopped improving.
ResumeChoice choose_how_to_resume(const Manifest& checkpoint, bool other_data, const Job& job,
                                  const LoadedTask& loaded, const TrainingPlan& plan);

// Reads what a resumed training inherits from the checkpoint at this path: the names of the
// rows of the model's parameter matrices (such as user ids), the statistics that the model has
// saved about its data (such as the mean rating), and the settings. If `model` is a recommender, it
// also reads from the earlier saved model which items each user has rated. The result is empty if
// there is no checkpoint. `own_folder` is the output folder of the training that is about to start.
// The saved model is looked for there if the checkpoint belongs to that folder's run but is stored
// elsewhere (checkpoint.dir).
InheritedState read_inherited_state(const Model& model, const std::string& checkpoint,
                                    const std::string& own_folder);

}  // namespace hemiola

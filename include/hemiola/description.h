// What a user's training program may tell Hemiola about its model and data. All of it is optional.
// It makes saved models self-describing, lets Hemiola notice changed data, and tunes the
// synchronisation scheme "merge", under which each node trains its own replica of the model and the
// nodes merge their changes several times per epoch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/block.h"
#include "hemiola/core/merge_plan.h"
#include "hemiola/events.h"

namespace hemiola {

struct Manifest;  // the contents of the file that describes a checkpoint or a saved model

// How a run continues from a checkpoint.
struct ResumeChoice {
  bool start_over = false;  // keep the parameters, but begin again with the first epoch
  std::string note = {};    // a remark for the user, which is printed when the run resumes
};

struct Description {
  // The next three are stored in the manifest, the file that describes a checkpoint or a saved
  // model.
  std::string kind = "user program";  // the name of the type of model
  // The program's own settings, such as hyperparameters, by name. They are stored in addition to
  // Hemiola's settings for the run.
  std::map<std::string, std::string> settings = {};
  // Named numbers that are needed to make predictions with the saved model, such as the mean
  // rating.
  std::map<std::string, double> facts = {};
  // Produces known.txt, a file that is saved with the model and holds what predictions need to know
  // about the training data, such as the items that each user has seen. The program chooses its
  // format. It calls `write` with one part of the text after the other.
  std::function<void(const std::function<void(std::string_view)>& write)> known = {};

  // A hash of the training data. Nodes with different hashes refuse to train together, and a
  // resumed run knows from it whether the data have changed.
  uint64_t data_digest = 0;
  // The number of examples in an epoch. The scheme "merge" needs it to space the merges of the
  // nodes' replicas over the epoch.
  uint64_t examples = 0;
  // How often the scheme "merge" merges each row of the parameter matrices, and how it weights the
  // nodes' changes.
  MergePlan merge = {};

  // The next three are only shown to the user. `text` is free text that is printed when the run
  // starts. The other two go into summary.json, the file with the run's results.
  std::string text = {};
  double load_seconds = 0;  // spent on reading the data
  // Given the results of the run's epochs, says in words on which data their metrics were computed.
  std::function<std::string(std::span<const EpochRecord>)> evaluated_on = {};
  // Set this if the program may stop early. The planned number of epochs is then only an upper
  // limit, so the progress display does not show that number.
  bool stops_early = false;
  // Set this if the program never calls Run::save(), but may resume a run that has called it, for
  // example to keep the model of its best epoch. If the program trains further epochs,
  // Run::finish() then replaces that earlier model with the final one.
  bool saves_only_at_end = false;

  // The functions that compute the model's metrics. They are used if a run saves a model that has
  // changed since it was last evaluated, because the run was interrupted or has lost parameters
  // with a failed node. If this evaluation takes over 3 seconds, it is given up.
  std::optional<Evaluation> final_evaluation = {};
  // Called on every node that resumes, possibly more than once. `other_data` says that the training
  // data differ from those of the checkpoint. It may throw Error to refuse the checkpoint.
  std::function<ResumeChoice(const Manifest& checkpoint, bool other_data)> on_resume = {};
};

}  // namespace hemiola

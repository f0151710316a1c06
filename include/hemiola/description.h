// What a program may tell Hemiola about its model and data. All of it is optional. It makes saved
// models self-describing, lets Hemiola notice changed data, and tunes the scheme "merge".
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

struct Manifest;

// How a run continues from a checkpoint.
struct ResumeChoice {
  bool start_over = false;  // keep the parameters, but begin again with the first epoch
  std::string note = {};    // a remark for the user, which is printed when the run resumes
};

struct Description {
  // The next three are stored in the manifest of a checkpoint or saved model.
  std::string kind = "user program";  // the name of the type of model
  // The program's own settings, such as hyperparameters.
  std::map<std::string, std::string> settings = {};
  // Numbers that predictions need, such as the mean rating.
  std::map<std::string, double> facts = {};
  // Produces known.txt, a file that is saved with the model and holds what predictions need to know
  // about the training data, such as the items that each user has seen. The program chooses its
  // format. It calls `write` with one part of the text after the other.
  std::function<void(const std::function<void(std::string_view)>& write)> known = {};

  // A hash of the training data. Nodes with different hashes refuse to train together, and a
  // resumed run knows from it whether the data have changed.
  uint64_t data_digest = 0;
  // The number of examples in an epoch, by which "merge" spaces its rounds.
  uint64_t examples = 0;
  // How often "merge" merges each row, and how it weights the nodes' changes.
  MergePlan merge = {};

  // `text` is printed when the run starts, and the next two go into summary.json.
  std::string text = {};
  double load_seconds = 0;  // spent on reading the data
  // Given the results of the run's epochs, says in words on which data their metrics were computed.
  std::function<std::string(std::span<const EpochRecord>)> evaluated_on = {};
  // Set this if the program may stop early, so that the planned number of epochs is not displayed.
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

// What a user's training program may tell Hemiola's engine about its model and data. All of it is
// optional. It makes saved models self-describing, lets the engine notice changed data, and tunes
// the synchronisation scheme "merge", under which each node trains its own replica of the model and
// the nodes merge their changes several times per epoch.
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
  std::string note = {};    // for people, printed with what has changed in the data
};

struct Description {
  // The next three are stored in the manifest, the file that describes a checkpoint or a saved
  // model.
  std::string kind = "user program";
  std::map<std::string, std::string> settings = {};  // in addition to those of the job
  std::map<std::string, double> facts = {};          // numbers that predictions need, e.g. a mean
  // Produces known.txt, a file of the program's own format that is saved with the model, such as
  // the items that each user has seen. It calls `write` with one part of the text after the other.
  std::function<void(const std::function<void(std::string_view)>& write)> known = {};

  // A hash of the training data. Nodes with different hashes refuse to train together, and a
  // resumed run knows from it whether the data have changed.
  uint64_t data_digest = 0;
  // The number of examples in an epoch. The scheme "merge" needs it to spread its rounds of merging
  // the nodes' replicas over the epoch.
  uint64_t examples = 0;
  // How often that scheme merges which rows, and how it weights their changes.
  MergePlan merge = {};

  // For people: `text` is printed when the run starts, and the rest goes into the summary.
  std::string text = {};
  double load_seconds = 0;  // spent on reading the data
  // Says in words on which data the metrics of these epochs were computed.
  std::function<std::string(std::span<const EpochRecord>)> evaluated_on = {};
  // The number of epochs is only an upper limit, so progress is shown without it.
  bool stops_early = false;

  // If a run is stopped between two evaluations, this evaluates the model that it saves.
  std::optional<Evaluation> final_evaluation = {};
  // Called once on every node that resumes. `other_data` says that the training data differ from
  // those of the checkpoint. It may throw Error to refuse the checkpoint.
  std::function<ResumeChoice(const Manifest& checkpoint, bool other_data)> on_resume = {};
};

}  // namespace hemiola

// Trains one of the models that come with Hemiola. A Job holds the user's settings, and a Task is a
// model with its data (models/task.h). A LoadedTask is a Task whose data have been loaded, and a
// Run is a worker's handle on the running job.
//
// The trainer uses only the public API, as a user's program would. It *declares* the task's tables
// (matrices of parameters), which asks the Run to create them, and then trains and evaluates in a
// loop over Run::epochs(), with optional early stopping.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/run.h"
#include "job/job.h"

namespace hemiola {

// How long a job trains, and when it evaluates.
struct TrainingPlan {
  uint32_t epochs = 1;          // only an upper limit if `stops_early` is set
  bool stops_early = false;     // it ends when the model gets no better, and keeps the best one
  uint32_t evaluate_every = 1;  // in epochs; 0: only after the last epoch

  // Epochs count from 0.
  bool is_last(uint32_t epoch) const { return epoch + 1 == epochs; }
  bool evaluates(uint32_t epoch) const {
    return is_last(epoch) || (evaluate_every > 0 && (epoch + 1) % evaluate_every == 0);
  }
};
TrainingPlan training_plan(const Job& job, const LoadedTask& loaded);

// Copies the job's settings for Hemiola's runtime (as opposed to those for the model or the data)
// into `config`, and returns it. The caller sets fields of `config` beforehand to say what is
// printed and which files are written.
Config config_for(const Job& job, Config config = {});

// Details that the trainer needs only for its messages to the user.
struct TrainerNotes {
  double load_seconds = 0;      // how long it took to load the data
  bool on_one_machine = false;  // the job has several nodes (processes), all on one machine
  // A clause that tells the user why the tables' rows are distributed over the nodes, instead of
  // each node having a replica of the whole model.
  std::string why_sharded = {};  // empty unless the model was too large for replicas
};

// Declares the task's tables, and gives `run` a description of the model and the data, for the
// messages and files that the run writes. Returns how an epoch is divided into blocks, the parts of
// the data that are assigned to workers. This function is the first part of train(), for callers
// that have a training loop of their own.
BlockPlan declare_training(Run& run, const Job& job, const LoadedTask& loaded,
                           const TrainerNotes& notes = {});

// Runs one worker's training loop. `job` and `loaded` must live until the run has ended.
void train(Run& run, const Job& job, const LoadedTask& loaded, const TrainerNotes& notes = {});

// Returns the code that each node runs. It reads the job's data, or fetches them from another node,
// and trains on them.
Program training_program(const Job& job);

// Returns a text for the user that names the data on which the metrics were computed. Use it
// instead of the usual text, LoadedTask::evaluated_on, when the metrics were also used for model
// selection. `chosen` says what was selected, for example "the best epoch". If the data are the
// user's test set, the text warns that the metrics are therefore optimistic.
std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen);

}  // namespace hemiola

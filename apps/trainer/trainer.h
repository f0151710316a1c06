// Trains a built-in model. This is an ordinary program on the public API: it declares the tables of
// a Task, which is a model with its data (models/task.h), and then trains, evaluates and stops
// early in a loop over Run::epochs().
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/run.h"
#include "job/job.h"

namespace hemiola {

// How long a job trains, and when it evaluates.
struct TrainingPlan {
  uint32_t epochs = 1;          // at most, if it stops early
  bool stops_early = false;     // it ends when the model gets no better, and keeps the best one
  uint32_t evaluate_every = 1;  // 0: only after the last epoch

  // Epochs count from 0.
  bool is_last(uint32_t epoch) const { return epoch + 1 == epochs; }
  bool evaluates(uint32_t epoch) const {
    return is_last(epoch) || (evaluate_every > 0 && (epoch + 1) % evaluate_every == 0);
  }
};
TrainingPlan training_plan(const Job& job, const LoadedTask& loaded);

// Returns `config` with the job's settings for the engine added. The caller uses the argument to
// say where output goes.
Config config_for(const Job& job, Config config = {});

// Details that the trainer needs only for its messages to the user.
struct TrainerNotes {
  double load_seconds = 0;
  bool on_one_machine = false;  // all nodes share a machine, so one process would be faster
  // A clause that tells the user why the rows are distributed over the nodes instead of replicated.
  std::string why_tables = {};  // empty unless the model was too large for replicas
};

// Declares the task's tables and describes the run, and returns the blocks of an epoch. It is the
// first part of train(), for callers that have a training loop of their own.
BlockPlan declare_training(Run& run, const Job& job, const LoadedTask& loaded,
                           const TrainerNotes& notes = {});

// The work of one worker. `loaded` is the Task with its data in memory. `job` and `loaded` must
// live until the run has ended.
void train(Run& run, const Job& job, const LoadedTask& loaded, const TrainerNotes& notes = {});

// Returns the code that each node runs. It reads the job's data, or fetches them from another node,
// and trains on them.
Program training_program(const Job& job);

// Returns a text for the user that names the data on which the metrics were computed. It replaces
// LoadedTask::evaluated_on when the metrics were also used to choose something, such as "the best
// epoch" (`chosen`). The user's test data are then no longer held out, and the text says so.
std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen);

}  // namespace hemiola

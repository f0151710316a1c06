// The training loop of the built-in models. It uses only the public API, as a user's program would.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/run.h"
#include "job/job.h"

namespace hemiola {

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

// Returns `config` with the job's engine settings. The caller sets its output options beforehand.
Config config_for(const Job& job, Config config = {});

// Details that the trainer needs only for its messages to the user.
struct TrainerNotes {
  double load_seconds = 0;
  bool on_one_machine = false;  // several nodes, all on one machine
  std::string why_scheme = {};  // a clause; empty unless the data have changed the scheme
};

// Runs one worker's training loop. `job` and `loaded` must live until the run has ended.
void train(Run& run, const Job& job, const LoadedTask& loaded, const TrainerNotes& notes = {});

// The program reads the job's data, or fetches them from another node, and trains on them.
Program training_program(const Job& job);

// Replaces LoadedTask::evaluated_on when the metrics were also used to select `chosen`, such as
// "the best epoch". For the user's test set, it warns that they are optimistic.
std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen);

}  // namespace hemiola

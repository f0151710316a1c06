// Learning rate schedules: a linear warm-up, and a decay from epoch to epoch.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

// How the learning rate falls from epoch to epoch.
struct Decay {
  float factor = 1;     // the rate is multiplied by this
  uint32_t every = 1;   // after every so many epochs
  bool cosine = false;  // instead: half a cosine wave, which reaches 0 after the last epoch

  std::string name() const;
};

// Parses a factor such as 0.9, "cosine" or "step(30, 0.1)". Throws Error for anything else.
Decay parse_decay(std::string_view text);

struct RateSchedule {
  Decay decay;
  float warmup = 0;     // epochs in which the rate rises from 0; may be a fraction
  uint32_t epochs = 0;  // the length of the run; 0 if it is not known in advance

  // Throws Error if the schedule needs to know the epochs and they are 0.
  void set_epochs(uint32_t of_the_run);

  // The factor on the learning rate for a step. `epoch` counts from 0, and `done` is the fraction
  // of it that is complete after the step. Within an epoch it changes only during the warm-up.
  float at(uint32_t epoch, double done) const;

  // Whether there is a warm-up. The blocks (parts of the data) of an epoch must then be assigned to
  // workers in order.
  bool rises() const { return warmup > 0; }
};

}  // namespace hemiola

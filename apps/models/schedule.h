// Learning rate schedules: a linear warm-up, and a decay from epoch to epoch.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct Decay {
  float factor = 1;     // the rate is multiplied by this
  uint32_t every = 1;   // the number of epochs between two such multiplications
  bool cosine = false;  // instead, the rate follows half a cosine wave from its full value to 0

  std::string name() const;  // in the form that parse_decay() accepts
};

// Parses "cosine", a factor per epoch such as 0.9, or "step(30, 0.1)" (the factor 0.1 every 30
// epochs). Throws Error for anything else, or for a factor outside (0, 1].
Decay parse_decay(std::string_view text);

struct RateSchedule {
  Decay decay;
  float warmup = 0;     // epochs in which the rate rises from 0; may be a fraction
  uint32_t epochs = 0;  // the number of epochs to train; 0 if it is not known in advance

  // Sets `epochs`. Throws Error if the argument is 0 (unknown) and the decay is cosine.
  void set_epochs(uint32_t run_epochs);

  // The factor on the learning rate for a step. `epoch` counts from 0, and `done` is the fraction
  // of that epoch that is complete after the step. Within an epoch the factor changes only during
  // the warm-up.
  float at(uint32_t epoch, double done) const;

  // If so, blocks must be assigned in order, so that the rate rises steadily.
  bool has_warmup() const { return warmup > 0; }
};

}  // namespace hemiola

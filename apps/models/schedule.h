// How the learning rate changes while a model learns.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

// How the rate falls from epoch to epoch.
struct Decay {
  float factor = 1;     // on the rate, each time that
  uint32_t every = 1;   // so many epochs are over
  bool cosine = false;  // instead: half a wave, which ends at 0 after the last epoch

  std::string name() const;
};

// 0.9, "cosine" or "step(30, 0.1)". Throws Error for anything else.
Decay parse_decay(std::string_view text);

struct RateSchedule {
  Decay decay;
  float warmup = 0;     // epochs in which the rate rises from 0; may be a fraction
  uint32_t epochs = 0;  // of the run; 0: nobody knows

  // Throws Error if the schedule needs to know the epochs and they are 0.
  void set_epochs(uint32_t of_the_run);

  // The factor on the rate in a step at whose end this share of `epoch` (from 0) is done. Within an
  // epoch it changes only while it rises.
  float at(uint32_t epoch, double done) const;

  // Then the blocks of an epoch must be dealt in order.
  bool rises() const { return warmup > 0; }
};

}  // namespace hemiola

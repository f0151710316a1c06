// The timing and the noise of python/tests/awkward_program.py, for simulated jobs. It is a healthy
// job on GPUs, so no rule may refuse, remove or stop one of its nodes.
#pragma once

#include <cmath>
#include <cstdint>
#include <span>

#include "hemiola/core/random.h"

namespace hemiola::test {

// Of one process. The times are multiples of an ordinary micro-batch.
class Awkward {
 public:
  static constexpr double kEvaluation = 500;  // on the writer alone

  explicit Awkward(uint64_t seed) : seed_(seed), random_(seed) {}

  // The first micro-batches compile, and so does a later one now and then.
  double next_compilation() {
    return ++micro_batches_ <= 3 || random_.chance(0.02) ? random_.uniform(50, 300) : 0;
  }

  // Another process's result is 2 to 11 % away, as in bfloat16 with other kernels. One micro-batch
  // in ten has been learnt already, and half of its small gradient is rounding.
  void round(uint64_t step, uint32_t index, std::span<float> gradient) const {
    Random of_data(mix(step, index, 0xa3)), of_kernels(mix(seed_, step, index));
    const bool is_learnt = of_data.chance(0.1);
    const double noise = (is_learnt ? 0.5 : of_data.uniform(0.02, 0.11)) / std::sqrt(2);
    for (float& value : gradient)
      value *= static_cast<float>((is_learnt ? 0.05 : 1) * (1 + noise * of_kernels.normal()));
  }

 private:
  uint64_t seed_;
  Random random_;
  uint64_t micro_batches_ = 0;
};

}  // namespace hemiola::test

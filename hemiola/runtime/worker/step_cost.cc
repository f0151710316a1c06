#include "hemiola/runtime/worker/step_cost.h"

#include <cmath>
#include <stdexcept>
#include <string>

namespace hemiola::runtime {

void StepCostInjector::step(size_t examples) {
  after_step_(examples);
  if (++steps_ == cost_.throws_at) {
    throw std::runtime_error("step " + std::to_string(steps_) + " throws because of --throw");
  }
  if (cost_.ns_per_example > 0) {
    port_.spend(nanoseconds(std::llround(cost_.ns_per_example * static_cast<double>(examples))));
  }
  if (cost_.stall_chance > 0 && stall_random_.chance(cost_.stall_chance)) {
    const Instant start = port_.now();
    port_.sleep(cost_.stall);
    stalled_ = stalled_ + (port_.now() - start);
  }
  port_.note_step(examples);
}

}  // namespace hemiola::runtime

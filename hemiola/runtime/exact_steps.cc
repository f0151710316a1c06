// The public calls of ExactSteps, which forward to a runtime::StepLoops.
#include "hemiola/exact_steps.h"

#include <memory>
#include <utility>

#include "hemiola/runtime/step_loops.h"

namespace hemiola {

Loop<uint64_t> ExactSteps::steps(uint64_t count, std::string data) {
  const auto cursor = std::make_shared<runtime::StepLoops::Cursor>();
  return Loop<uint64_t>(
      [loops = loops_, cursor, count, data = std::move(data), begun = false]() mutable {
        return std::exchange(begun, true) ? loops->next_step(*cursor)
                                          : loops->first_step(*cursor, count, data);
      },
      [loops = loops_, cursor] { loops->leave_steps(*cursor); });
}

Loop<uint32_t> ExactSteps::micro_batches(uint32_t count) {
  return Loop<uint32_t>([loops = loops_, count, begun = false]() mutable {
    return std::exchange(begun, true) ? loops->next_micro_batch() : loops->first_micro_batch(count);
  });
}

bool ExactSteps::contribute(const Contribution& contribution) {
  return loops_->contribute(contribution);
}

std::span<float> ExactSteps::result(size_t tensor) const { return loops_->result(tensor); }
const StepTotals& ExactSteps::totals() const { return loops_->totals(); }
std::span<const UpcomingMicroBatch> ExactSteps::upcoming() const { return loops_->upcoming(); }
bool ExactSteps::is_local() const { return loops_->is_local(); }
uint64_t ExactSteps::steps_done() const { return loops_->steps_done(); }
uint32_t ExactSteps::loop_number() const { return loops_->loop_number(); }
bool ExactSteps::is_up_to_date() const { return loops_->is_up_to_date(); }

}  // namespace hemiola

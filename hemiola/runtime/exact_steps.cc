// The public calls of ExactSteps, which forward to the parts of a runtime::Worker.
#include "hemiola/exact_steps.h"

#include <memory>
#include <utility>

#include "hemiola/runtime/worker.h"

namespace hemiola {

Loop<uint64_t> ExactSteps::steps(uint64_t count, std::string data) {
  const auto begun = std::make_shared<bool>();  // its address is the loop's handle
  return Loop<uint64_t>(
      [&loop = worker_->steps, begun, count, data = std::move(data)] {
        return std::exchange(*begun, true) ? loop.next(begun.get())
                                           : loop.first(begun.get(), count, data);
      },
      [&loop = worker_->steps, begun] { loop.leave(begun.get()); });
}

Loop<uint32_t> ExactSteps::micro_batches(uint32_t count, uint32_t most_at_once) {
  return Loop<uint32_t>([&worker = *worker_, count, most_at_once, begun = false]() mutable {
    if (std::exchange(begun, true)) return worker.micro_batches.next();
    worker.steps.before_micro_batches();
    return worker.micro_batches.first(count, most_at_once);
  });
}

bool ExactSteps::contribute(const Contribution& contribution) {
  return worker_->micro_batches.contribute(contribution);
}

uint32_t ExactSteps::at_once() const { return worker_->micro_batches.at_once(); }
bool ExactSteps::is_audit() const { return worker_->micro_batches.is_audit(); }

std::span<float> ExactSteps::result(size_t tensor) const {
  if (worker_->program.micro_batches() > 0) worker_->operations.require_outside_loops("result()");
  return worker_->program.result(tensor);
}
const StepTotals& ExactSteps::totals() const {
  return worker_->local.totals(worker_->program.last_step());
}
StepMemory ExactSteps::pinnable_memory() { return worker_->program.pinnable_memory(); }
std::span<const UpcomingMicroBatch> ExactSteps::upcoming() const {
  return worker_->micro_batches.upcoming();
}
bool ExactSteps::has_late_members() const { return worker_->arrivals.has_late_members(); }
bool ExactSteps::is_local() const { return worker_->program.is_local(); }
uint32_t ExactSteps::compressed_bits() const { return worker_->declared.exact_steps()->bits; }
uint64_t ExactSteps::steps_done() const { return worker_->program.steps_done(); }
uint32_t ExactSteps::loop_number() const { return std::max(worker_->steps.loops_begun(), 1u) - 1; }

void ExactSteps::add_metrics(const std::vector<Metric>& metrics) {
  worker_->epochs.add_metrics(metrics);
}
void ExactSteps::end_epoch() { worker_->epochs.end_framework_epoch(); }
void ExactSteps::add_own_time(OwnWork work, double seconds) {
  worker_->meter.add_own_time(work, hemiola::seconds(seconds));
}

}  // namespace hemiola

#include "hemiola/runtime/steps/micro_batch_loop.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

namespace hemiola::runtime {

std::optional<uint32_t> MicroBatchLoop::first(uint32_t count) {
  constexpr uint32_t kMaxMicroBatches = 1 << 20;
  if (count == 0 || count > kMaxMicroBatches) {
    throw Error(
        fmt::format("a step must have 1 to {} micro-batches, not {}", kMaxMicroBatches, count));
  }
  model_.begin_step(count);
  if (model_.is_local()) take_share();
  return next();
}

// In a new generation the scheme is suspended until a pause has averaged the models.
void MicroBatchLoop::take_share() {
  const auto attempt = [&](WorkerGeneration& generation) {
    generation.finish_if_concluded();
    steps::TakeShare take;
    take.begun = {model_.steps_done(), model_.micro_batches(),
                  !generation.averaging.is_running || boundaries_.wants_pause(generation),
                  local_.take_measurement()};
    call_steps(generation, take);
    local_.begin(take, busy_time(generation));
  };
  slot_.until_done(attempt, boundaries_.save_alone);
}

bool MicroBatchLoop::meet(WorkerGeneration& generation) {
  return arrivals_.meet(generation, boundaries_.wants_pause(generation));
}

std::optional<uint32_t> MicroBatchLoop::next() {
  if (computing_) {
    throw Error(fmt::format("micro-batch {} of step {} has ended without a call of contribute()",
                            *computing_, model_.steps_done() + 1));
  }
  if (model_.is_local()) {
    computing_ = local_.next(upcoming_);
    if (!computing_) end_step({local_.end(model_.last_step())});
  } else {
    next_exact();
  }
  if (computing_) {
    pushes_.begin_micro_batch();
    meter_.begin_micro_batch(model_.steps_done(), model_.micro_batches());
    meter_.begin_work(WorkNote::Kind::micro_batch, model_.steps_done(), *computing_);
  }
  return computing_;
}

void MicroBatchLoop::next_exact() {
  const auto attempt = [&](WorkerGeneration& generation) {
    steps::NextMicroBatch next;
    next.step = model_.steps_done();
    meet(generation);
    call_steps(generation, next);
    model_.is_behind = next.is_next_committed;
    if (next.committed) return end_step(*next.committed);
    computing_ = next.assignment->index;
    is_audit_ = next.is_audit;
    upcoming_ = std::move(next.assignment->upcoming);
  };
  slot_.until_done(attempt, boundaries_.save_alone);
}

void MicroBatchLoop::require_valid(const Contribution& contribution) const {
  const std::vector<SummedTensor>& tensors = model_.declared().tensors;
  if (!computing_) throw Error("call contribute() once in each iteration of micro_batches()");
  if (is_audit_ && contribution.device)
    throw Error("while is_audit(), a contribution must have its values instead of a `device`");
  if (!model_.is_local() && contribution.tensors.size() != tensors.size()) {
    throw Error(fmt::format("a contribution has {} tensors, but the model has declared {}",
                            contribution.tensors.size(), tensors.size()));
  }
  for (size_t t = 0; t < tensors.size() && !model_.is_local(); ++t) {
    const size_t size = contribution.tensors[t].size();
    if (size == 0 || size == (contribution.device ? 1 : tensors[t].size)) continue;
    throw Error(fmt::format("the contribution to `{}` has {} values, but was declared with {}",
                            tensors[t].name, size, tensors[t].size));
  }
  if (!std::isfinite(static_cast<float>(contribution.weight))) {
    throw Error(fmt::format("the weight of a micro-batch must be a finite number, not {}",
                            contribution.weight));
  }
}

bool MicroBatchLoop::contribute(const Contribution& contribution) {
  require_valid(contribution);
  const uint32_t index = *std::exchange(computing_, std::nullopt);
  meter_.end_work();
  std::vector<steps::RowGradient> rows = pushes_.end_micro_batch();
  if (model_.is_local()) {
    local_.add(contribution);
    slot_.try_once(
        [&](WorkerGeneration& generation) { generation.cost_injector.step(contribution.examples); },
        boundaries_.save_alone);
    return true;
  }
  const bool is_audit = std::exchange(is_audit_, false);
  bool is_charged = false, is_added = false;
  const auto attempt = [&](WorkerGeneration& generation) {
    if (is_added) return;  // the node has already reported the micro-batch to the new leader
    if (!std::exchange(is_charged, true)) generation.cost_injector.step(contribution.examples);
    if (!meet(generation)) return;
    if (is_audit) {
      steps::AnswerAudit call;
      call.answer = model_.answer_for(contribution, rows);
      return call_steps(generation, call);
    }
    steps::ClaimMicroBatch claim;
    claim.claim = {model_.steps_done(), index};
    call_steps(generation, claim);
    if (!claim.claim.accepted) return;
    steps::ReportMicroBatch report;
    report.report =
        generation.node.steps->add(index, model_.micro_batches(), contribution, std::move(rows));
    is_added = true;
    call_steps(generation, report);
  };
  slot_.until_done(attempt, boundaries_.save_alone);
  return is_added;
}

void MicroBatchLoop::end_step(const steps::CommittedStep& step) {
  model_.end_step(step);
  if (!step.copy) meter_.work.advance();  // a replay does not show that this process can work
  std::erase_if(upcoming_, [](const UpcomingMicroBatch& next) { return next.steps_ahead == 0; });
  if (!records_.counts_work() || model_.is_local()) return;
  const StepTotals& totals = model_.last_step().totals;
  // With a loss scaler, a step whose values overflow is normal, and is left out of the mean.
  const bool has_loss = !totals.values.empty() && std::isfinite(totals.values[0]);
  records_.add_steps(totals.examples, has_loss ? totals.examples : 0,
                     totals.values.empty() ? 0 : totals.values[0]);
}

}  // namespace hemiola::runtime

#include "hemiola/runtime/steps/micro_batch_loop.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

namespace hemiola::runtime {
namespace {

// The gradients of rows are multiplied by the weight on the host, which must therefore wait for it.
bool runs_ahead(const WorkerGeneration& generation, const Contribution& contribution) {
  return contribution.device && !generation.node.steps->rows;
}

}  // namespace

std::optional<uint32_t> MicroBatchLoop::first(uint32_t count, uint32_t most_at_once) {
  constexpr uint32_t kMaxMicroBatches = 1 << 20;
  if (count == 0 || count > kMaxMicroBatches) {
    throw Error(
        fmt::format("a step must have 1 to {} micro-batches, not {}", kMaxMicroBatches, count));
  }
  if (most_at_once == 0 || most_at_once > kMostAtOnce) {
    throw Error(fmt::format("a worker can take 1 to {} micro-batches at once, not {}", kMostAtOnce,
                            most_at_once));
  }
  model_.begin_step(count, most_at_once);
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
                  local_.take_measurement(), model_.most_at_once()};
    call_steps(generation, take);
    local_.begin(take, busy_time(generation));
  };
  slot_.until_done(attempt, boundaries_.save_alone);
}

bool MicroBatchLoop::meet(WorkerGeneration& generation) {
  const Instant began = busy_time(generation);
  const bool is_open = arrivals_.meet(generation, boundaries_.wants_pause(generation));
  meter_.add_own_time(OwnWork::checking, busy_time(generation) - began);
  return is_open;
}

std::optional<uint32_t> MicroBatchLoop::next() {
  if (computing_) {
    throw Error(fmt::format("micro-batch {} of step {} has ended without a call of contribute()",
                            computing_->first, model_.steps_done() + 1));
  }
  if (model_.is_local()) {
    computing_ = local_.next(model_.most_at_once(), upcoming_);
    if (!computing_) end_step({local_.end(model_.last_step())});
  } else {
    next_exact();
  }
  if (!computing_) return std::nullopt;
  pushes_.begin_micro_batch();
  meter_.begin_micro_batch(model_.steps_done(), model_.micro_batches(), model_.most_at_once());
  meter_.begin_work(WorkNote::Kind::micro_batch, model_.steps_done(), computing_->first);
  return computing_->first;
}

// The program never blocks in the engine while its device is computing. A device that hangs thus
// shows as a micro-batch that does.
void MicroBatchLoop::next_exact() {
  if (on_device_) {
    take_next(true);
    if (computing_) return;
    std::exchange(on_device_, nullptr)->wait();
    end_computing();
  }
  take_next(false);
}

void MicroBatchLoop::end_computing() {
  meter_.end_overlap();
  meter_.end_work();
}

void MicroBatchLoop::take_next(bool only_if_leased) {
  const auto attempt = [&](WorkerGeneration& generation) {
    steps::NextMicroBatch next;
    next.step = model_.steps_done();
    next.only_if_leased = only_if_leased;
    if (!only_if_leased) meet(generation);
    call_steps(generation, next);
    model_.is_behind = next.is_next_committed;
    if (next.committed) return end_step(*next.committed);
    if (!next.assignment) return;
    began_ = generation.port.peek_time();
    computing_ = next.assignment->last;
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
  if (contribution.device) return;
  if (!model_.is_local() && contribution.tensors.size() != tensors.size()) {
    throw Error(fmt::format("a contribution has {} tensors, but the model has declared {}",
                            contribution.tensors.size(), tensors.size()));
  }
  for (size_t t = 0; t < tensors.size() && !model_.is_local(); ++t) {
    const size_t size = contribution.tensors[t].size();
    if (size == 0 || size == tensors[t].size) continue;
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
  const steps::MicroBatches of = *std::exchange(computing_, std::nullopt);
  std::vector<steps::RowGradient> rows = pushes_.end_micro_batch();
  if (!model_.is_local()) {
    return contribute_exact({of, contribution, std::move(rows),
                             contribution.device ? contribution.device->summarise() : nullptr});
  }
  local_.add(model_.steps_done(), of, contribution);
  meter_.end_work();
  slot_.try_once(
      [&](WorkerGeneration& generation) { generation.cost_injector.step(contribution.examples); },
      boundaries_.save_alone);
  return true;
}

bool MicroBatchLoop::contribute_exact(Offer offer) {
  if (offer.summary) {
    if (meter_.is_slowed_down()) {
      offer.summary->wait();  // the delay is a multiple of its time
    } else {
      meter_.begin_overlap();
    }
    enqueue_if_leased(offer);
    const auto earlier = std::exchange(on_device_, offer.is_added ? offer.summary : nullptr);
    if (earlier) earlier->wait();
    if (offer.is_added) return true;
    // Without a lease, the first node whose device finishes the micro-batch should get it.
    offer.summary->wait();
  }
  end_computing();
  audit_or_claim(offer);
  return offer.is_added;
}

void MicroBatchLoop::enqueue_if_leased(Offer& offer) {
  const auto attempt = [&](WorkerGeneration& generation) {
    charge(generation, offer);
    if (runs_ahead(generation, offer.what)) claim_and_add(generation, offer, true);
  };
  slot_.try_once(attempt, boundaries_.save_alone);  // a lease ends with its generation
}

void MicroBatchLoop::audit_or_claim(Offer& offer) {
  const bool is_audit = std::exchange(is_audit_, false);
  const auto attempt = [&](WorkerGeneration& generation) {
    if (offer.is_added) return;  // the node has already reported the micro-batch to the new leader
    charge(generation, offer);
    if (!meet(generation)) return;
    if (!is_audit) return claim_and_add(generation, offer, false);
    steps::AnswerAudit call;
    call.answer = model_.answer_for(offer.what, offer.rows);
    meter_.add_own_time(OwnWork::checking, generation.port.peek_time() - began_);
    call_steps(generation, call);
  };
  slot_.until_done(attempt, boundaries_.save_alone);
}

void MicroBatchLoop::claim_and_add(WorkerGeneration& generation, Offer& offer,
                                   bool only_if_leased) {
  steps::ClaimMicroBatch claim;
  claim.claim = {.step = model_.steps_done(),
                 .of = offer.of,
                 .runs_ahead = runs_ahead(generation, offer.what)};
  claim.only_if_leased = only_if_leased;
  call_steps(generation, claim);
  if (!claim.claim.accepted) return;
  const Instant began = generation.port.peek_time();
  generation.node.steps->add(offer.of, model_.micro_batches(), offer.what, offer.summary,
                             std::move(offer.rows));
  offer.is_added = true;
  if (!offer.summary) meter_.add_own_time(OwnWork::adding, generation.port.peek_time() - began);
  steps::ReportMicroBatch report;
  call_steps(generation, report);
}

void MicroBatchLoop::charge(WorkerGeneration& generation, Offer& offer) {
  if (!std::exchange(offer.is_charged, true)) generation.cost_injector.step(offer.what.examples);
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

#include "hemiola/runtime/steps/step_loop.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/runtime/rows/exact_tables.h"

namespace hemiola::runtime {

std::optional<uint64_t> StepLoop::first(const void* handle, uint64_t count,
                                        const std::string& data) {
  if (count > UINT32_MAX) {
    throw Error(fmt::format("a loop may have at most {} steps, not {}", UINT32_MAX, count));
  }
  leave();
  boundaries_.before_collective("steps()");
  loop_ = {.name = "steps()",
           .arguments = fmt::format("{} steps{}", count, data.empty() ? "" : " (" + data + ")"),
           .count = static_cast<uint32_t>(count)};
  const bool joins = position_.target() && position_.joins();
  ++loops_;
  if (!position_.here().epoch && model_.steps_done() > 0) {
    boundaries_.warn(
        "this script makes several passes without epochs(), so a process that joins or resumes "
        "runs the code between them again, with the untrained model; write the outer loop with "
        "epochs()");
  }
  if (position_.target() && !continue_from_target()) return std::nullopt;
  if (joins) boundaries_.enter_job();
  open_ = handle;
  mark();
  // The program may have changed its model since the last loop, and the scheme must know that.
  return begin_step(model_.is_local() && !joins);
}

bool StepLoop::continue_from_target() {
  if (!position_.is_target_loop(loop_.name)) {
    model_.skip_to(static_cast<uint64_t>(position_.recall(loop_.name).at(0)));
    return false;
  }
  const Position::InnerLoop saved = boundaries_.arrive_in(loop_);
  loop_.step = saved.step;
  if (saved.has_ended() && (saved.step < saved.count || loop_.count <= saved.step)) {
    boundaries_.end_loop(false);
    return false;
  }
  if (position_.epoch() && loop_.count != saved.count) {
    boundaries_.warn(fmt::format(
        "the checkpoint was written after {} of the {} steps of a pass that now has {}, "
        "so this pass may skip or repeat examples; to avoid that, change the data or the "
        "batch size only after a checkpoint at the end of a pass",
        saved.step, saved.count, loop_.count));
  }
  return true;
}

void StepLoop::before_micro_batches() {
  operations_.require_outside_loops("micro_batches()");
  if (!open_) throw Error("call micro_batches() in the body of a loop of steps()");
}

std::optional<uint64_t> StepLoop::next(const void* handle) {
  if (handle != open_) {
    throw Error(
        "a loop of steps continues after the next epoch or another loop of steps has begun, so a "
        "new process could not find its place in the data; begin a new loop in each epoch, and "
        "combine data sets instead of nesting or zipping their loops");
  }
  operations_.require_outside_loops("the next step");
  const bool is_check_due = arrivals_.is_check_due() && !arrivals_.checks_finiteness();
  if (is_check_due || !model_.last_step_was_finite()) model_.require_finite();
  const bool has_stepped = model_.steps_done() > steps_before_iteration_;
  // The scheme continues from the last average, which may be one of weights that were swapped in.
  const bool has_averaged = operations_.pass_after_average() > first_pass_of_iteration_;
  if (model_.is_local() && operations_.has_used_model_first() && replicas_.differ_from_mean()) {
    boundaries_.warn(
        "the weights have changed after an evaluation or once() within a local step; if they were "
        "swapped for it, call barrier() before the swap, or slower nodes average with the swapped "
        "weights");
  }
  ++loop_.step;
  mark();
  std::optional<uint64_t> examples;  // that the scheme has yet to count
  const auto attempt = [&](WorkerGeneration& generation) {
    watch_exact_tables(generation);
    display_.after_step(generation, loop_, model_.steps_done(), model_.last_step(),
                        model_.is_local() ? local_.micro_batches_of_step() : 0);
    if (const auto trained = local_.take_trained_examples(); trained && !has_averaged) {
      local_.measure(busy_time(generation));
      if (!replicas_.step(generation, *trained, !local_.is_on_device())) examples = trained;
    }
    if (model_.is_local() && loop_.step < loop_.count)
      boundaries_.checkpoint_local_steps(generation);
  };
  if (has_stepped) slot_.try_once(attempt, boundaries_.save_alone);
  if (examples) {
    local_.wait_for_device();  // outside of an attempt, so that the membership can change
    slot_.try_once([&](WorkerGeneration& generation) { replicas_.step(generation, *examples); },
                   boundaries_.save_alone);
  }
  // The program expects the averaged model after a loop of local steps.
  return begin_step((has_stepped && model_.last_step().pause) ||
                    (model_.is_local() && (has_averaged || loop_.step == loop_.count)));
}

void StepLoop::mark() {
  steps_before_iteration_ = model_.steps_done();
  boundaries_.mark(loop_);
}

std::optional<uint64_t> StepLoop::begin_step(bool pause_is_due) {
  if (pause_is_due || (boundaries_.checkpoint_is_requested() && position_.here().loop)) pause();
  if (loop_.step >= loop_.count) return end(false), std::nullopt;
  switch_to_local_steps_if_due();
  first_pass_of_iteration_ = position_.pass();
  return loop_.step;
}

void StepLoop::pause() {
  boundaries_.pause_between_steps([this] {
    if (!position_.here().loop) return boundaries_.stop_outside_loop(), false;
    mark();  // with the tally
    return loop_.step < loop_.count || position_.epoch();
  });
}

void StepLoop::end(bool by_break) {
  open_ = nullptr;
  const bool has_trained = loop_.step > 0 || model_.steps_done() > steps_before_iteration_;
  loop_.result = {static_cast<double>(model_.steps_done())};
  mark();
  if (position_.epoch() || !has_trained) return boundaries_.pass_end_of_loop();
  const bool has_boundaries = position_.here().loop.has_value();
  if (by_break && has_boundaries) return boundaries_.leave_loop();
  boundaries_.end_loop(has_boundaries);
}

void StepLoop::leave(const void* handle) {
  if (!open_ || handle != open_) return;
  open_ = nullptr;
  if (boundaries_.is_break()) end(true);
}

void StepLoop::switch_to_local_steps_if_due() {
  if (!sync_.averages() || model_.is_local()) return;
  const AverageOptions& options = sync_.average;
  const double planned =
      double{1} * loop_.count * (position_.epoch() ? position_.epoch()->count : 1);
  const double warm_start =
      std::min<double>(std::round(options.warm_start * planned), options.warm_start_limit);
  if (options.rule.kind == AverageRule::Kind::diloco &&
      static_cast<double>(model_.steps_done()) < warm_start)
    return;
  replicas_.switch_to_local_steps();
  arrivals_.repair_models_next();
  operations_.run({.name = "the start of local steps", .work = [](WorkerGeneration& generation) {
                     generation.node.steps->accumulator.release_memory();
                   }});
}

}  // namespace hemiola::runtime

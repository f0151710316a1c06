#include "hemiola/runtime/step_loops.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/core/hash.h"
#include "hemiola/core/random.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/runtime/run_report.h"

namespace hemiola::runtime {
namespace {

void warn_of_changed_pass(WorkerGeneration& generation, const LoopState& saved, uint64_t count) {
  generation.warn(
      fmt::format("the checkpoint was written after {} of the {} steps of a pass that now has {}, "
                  "so this pass may skip or repeat examples; to avoid that, change the data or the "
                  "batch size only after a checkpoint at the end of a pass",
                  saved.iteration, saved.count, count));
}

// In restart points, the ids of loops of steps start at this number, to keep them apart from those
// of epochs() and commit().
constexpr uint32_t kFirstLoopOfSteps = 2u << 30;
constexpr uint32_t kMaxMicroBatches = 1 << 20;

uint32_t joins_so_far(const WorkerGeneration& generation) {
  return generation.log().history().counts().joined;
}

void call_steps(WorkerGeneration& generation, steps::StepCall& call) {
  const Instant start = generation.port.now();
  try {
    generation.port.call(call);
  } catch (const Error& error) {
    generation.fail(error);
  }
  generation.idle = generation.idle + (generation.port.now() - start);
}

}  // namespace

StepLoops::StepLoops(ExactModel model, const SyncOptions& sync, WorkerSlot& slot,
                     ProgramPosition& position, Operations& operations, RestartableLoops& loops,
                     RunFiles& files, ProgramReplicas& replicas, MeteredWorker& meter)
    : model_(std::move(model)),
      sync_(sync),
      slot_(slot),
      position_(position),
      operations_(operations),
      loops_(loops),
      files_(files),
      replicas_(replicas),
      meter_(meter) {
  operations.before_new_operation = [this](WorkerGeneration& generation) {
    require_outside_step("a collective operation");
    meet(generation);
  };
  operations.before_end = save_before_end_ = [this] {
    if (!save_alone || pending_ || steps_done() == 0) return;
    position_.met_in_generation = 0;  // the state is of this position, not of the last operation
    std::exchange(save_alone, nullptr)();
  };
  operations.tally.own = [this] { return is_local() ? local_.tally() : std::vector<double>(); };
  operations.tally.apply = [this](std::span<const double> sums) {
    // A program that has left its loops with `break` is no longer in the epoch.
    const bool has_record = std::exchange(has_stepped_in_epoch_, false) || position_.epoch;
    local_.apply_tally(sums, has_record ? &position_ : nullptr);
  };
  position.after_replay = [this] { load_state_if_reached(); };
  files.require_finite_program = [this] { require_finite_model(); };
  files.program_state = [this] {
    require_finite_model();
    StateNote note = note_of_position();
    note.restart_points.clear();  // they are in the checkpoint's progress log
    return ProgramState{model_.state_file, model_.save(), encode_state_note(note)};
  };
}

// The state of the program.

void StepLoops::fetch_state(WorkerGeneration& generation) {
  node_ = generation.node.steps;
  joins_before_step_ = joins_so_far(generation);
  // If the job has concluded, no other program will reach a position at which it could send its
  // state.
  if (generation.was_concluded) operations_.conclude(generation, generation.log().concluded());
  steps::FetchState fetch;
  call_steps(generation, fetch);
  if (!fetch.snapshot) return;
  pending_ = {std::move(fetch.snapshot->state), decode_state_note(fetch.snapshot->note),
              fetch.snapshot->is_checkpoint};
  is_new_process_ = !pending_->is_checkpoint;
  position_.inherited_restart_points = pending_->note.restart_points;
  load_state_if_reached();
}

bool StepLoops::is_up_to_date() {
  if (!slot_.was_used()) slot_.until_done([](WorkerGeneration&) {});
  return !pending_;
}

StateNote StepLoops::note_of_position() const {
  steps::OpenStep open = steps_done() < node_->open.step ? node_->previous : node_->open;
  if (is_local()) open.step = steps_done();
  return {.model_digest = digest_of(model_),
          .pass = position_.pass,
          .open = std::move(open),
          .micro_batches = micro_batches_,
          .follows_operation = !position_.met_in_generation,
          .last_step = outcome_,
          .restart_points = position_.unsent_restart_points};
}

void StepLoops::load_state_if_reached() {
  if (!pending_ || steps_done() != pending_->note.open.step) return;
  if (pending_->note.follows_operation && position_.pass == pending_->note.pass) {
    model_.load(pending_->state.span());
    outcome_ = std::move(pending_->note.last_step);
    pending_.reset();
    return;
  }
  // No step is left to replay, so the code that follows, such as that after the training loop,
  // expects the trained model. The state is therefore loaded now, and again when the program
  // reaches the position at which it was saved.
  const bool is_in_step = pending_->note.micro_batches > 0;
  if (is_in_step || std::exchange(pending_->was_loaded_early, true)) return;
  loops_.with_variables_preserved([this] { model_.load(pending_->state.span()); });
}

void StepLoops::load_pending_state(WorkerGeneration& generation) {
  const StateNote& note = pending_->note;
  // A job that resumes with more epochs never reaches the operation that wrote its checkpoint, so
  // for a checkpoint only the number of steps must match.
  const bool is_at_position = steps_done() == note.open.step &&
                              (pending_->is_checkpoint || (position_.pass == note.pass &&
                                                           micro_batches_ == note.micro_batches));
  if (!is_at_position && pending_->is_checkpoint) {
    const Error error(
        fmt::format(
            "the checkpoint was written after {} steps, but this program reaches that point after "
            "{}; resume with the same data and batch size, and with at least as many epochs",
            note.open.step, steps_done()),
        ErrorCode::incompatible);
    generation.fail(error);
  }
  if (!is_at_position) {
    const Error error(fmt::format(
        "this new process did not reach the job's current position (after {} steps and {} "
        "collective operations, not {} and {}); run the same program with the same batch sizes, "
        "and register the variables that determine its control flow as state",
        note.open.step, note.pass, steps_done(), position_.pass));
    generation.fail(error);
  }
  model_.load(pending_->state.span());
  outcome_ = note.last_step;
  if (!pending_->is_checkpoint) position_.unsent_restart_points = note.restart_points;
  position_.inherited_restart_points.clear();
  pending_.reset();
}

void StepLoops::send_state(WorkerGeneration& generation) {
  steps::GiveState give;
  give.parts = model_.save();
  give.note = encode_state_note(note_of_position());
  call_steps(generation, give);
}

uint64_t StepLoops::model_hash() const {
  if (model_.hash) return model_.hash();
  uint64_t hash = 0;
  for (const auto& part : model_.save()) hash = mix(hash, hash_bytes(part));
  return hash;
}

std::string StepLoops::name_of_non_finite_input() const {
  for (size_t tensor = 0; tensor < outcome_.largest.size(); ++tensor) {
    if (outcome_.largest[tensor] == steps::kNotFinite) return model_.tensors[tensor].name;
  }
  const std::span<const float> values = model_.averaged.values;
  return is_local() && !vec().all_finite(values.data(), values.size()) ? "averaged.values" : "";
}

bool StepLoops::last_step_was_finite() const {
  const std::vector<double>& values = outcome_.totals.values;
  return (values.empty() || std::isfinite(values[0])) && name_of_non_finite_input().empty();
}

void StepLoops::require_finite_model() {
  if (pending_) return;
  const std::string name =
      model_.find_non_finite ? model_.find_non_finite() : name_of_non_finite_input();
  if (name.empty()) {
    finite_after_ = steps_done();
    return;
  }
  const bool may_be_earlier = last_step_was_finite() && finite_after_;
  throw Error(
      fmt::format(
          "training diverged: `{}` is NaN or infinite after step {}{}, so the model is not "
          "saved; lower the learning rate, or look for extreme values in the data",
          name, steps_done(),
          may_be_earlier ? fmt::format(" (last found finite after step {})", *finite_after_) : ""),
      ErrorCode::diverged);
}

std::optional<steps::HashPurpose> StepLoops::hash_purpose() const {
  using enum steps::HashPurpose;
  // In local steps the models differ anyway, so a new process cannot be checked against the others.
  if (is_new_process_ && !is_local()) return new_process;
  const bool check_is_due = micro_batches_ > 0 && steps_done() % model_.check_every == 0;
  if (check_is_due || !has_compared_model_) return drift_check;
  if (is_reference_for_new_processes_ && !is_local()) return reference;
  return std::nullopt;
}

steps::Arrival StepLoops::arrival(WorkerGeneration& generation) const {
  steps::Arrival arrival{position_.pass, steps_done(), micro_batches_};
  if (const auto purpose = hash_purpose(); purpose && generation.place().nodes > 1) {
    arrival.model_hash = {model_hash(), *purpose};
  }
  arrival.wants_pause = checkpoint_is_overdue(generation);
  if (current_.is_open) arrival.loop = current_.description;
  return arrival;
}

bool StepLoops::checkpoint_is_overdue(WorkerGeneration& generation) const {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  if (!checkpoints || !generation.is_leader()) return false;
  const double now = generation.job_seconds();
  return checkpoints->is_overdue(now, now - last_pause_);
}

bool StepLoops::meet(WorkerGeneration& generation) {
  using Answer = steps::Arrive::Answer;
  if (position_.met_in_generation == generation.node.number) return true;
  // The job has concluded in an earlier generation without this program noticing, so no other
  // worker will arrive.
  if (generation.was_concluded) operations_.conclude(generation, generation.log().concluded());
  if (pending_) load_pending_state(generation);
  // Without this, other workers could be left waiting for this one in an averaging round.
  replicas_.end_exchanges(generation);
  const bool is_step = micro_batches_ > 0;
  // The models are always compared at the first step, so no reference is needed before it.
  if (!is_step && steps_done() > 0 && joins_before_step_ != joins_so_far(generation)) {
    is_reference_for_new_processes_ = true;
  }
  steps::Arrive arrive;
  arrive.arrival = arrival(generation);
  position_.met_in_generation = generation.node.number;
  for (;;) {
    call_steps(generation, arrive);
    if (arrive.answer == Answer::committed) return false;
    if (arrive.answer == Answer::proceed) break;
    if (arrive.answer == Answer::give_state) send_state(generation);
    if (arrive.answer == Answer::load_state) model_.load(arrive.snapshot->state.span());
  }
  has_compared_model_ = true;
  if (is_step) joins_before_step_ = joins_so_far(generation);
  return true;
}

// The loop over steps.

void StepLoops::require_outside_step(std::string_view name) const {
  if (micro_batches_ == 0) return;
  throw Error(
      fmt::format("the program reached {} before its loop over the micro-batches of step {} had "
                  "ended; do not use `break` or a collective operation in that loop",
                  name, steps_done() + 1));
}

std::optional<uint64_t> StepLoops::first_step(Cursor& loop, uint64_t count,
                                              const std::string& data) {
  operations_.require_outside_blocks("steps()");
  require_outside_step("steps()");
  if (count > UINT32_MAX) {
    throw Error(fmt::format("a loop may have at most {} steps, not {}", UINT32_MAX, count));
  }
  loop = {.number = position_.counters.step_loops++, .count = static_cast<uint32_t>(count)};
  loop.id = loop.number +
            (position_.in_restartable_loop ? RestartPoint::kFirstInnerLoop : kFirstLoopOfSteps);
  loop.description = fmt::format("{} steps", count);
  if (position_.epoch)
    loop.description += fmt::format(" in one of {} epochs", position_.epoch->count);
  if (!data.empty()) loop.description += " (" + data + ")";
  bool was_left = false;
  slot_.until_done([&](WorkerGeneration& generation) {
    const auto restored = loops_.restore(generation, loop.id);
    if (!restored) {
      // The program may have changed its model since the last loop, and the scheme must know that.
      if (is_local()) position_.counters.pause_is_due = true;
      return extend_resumed_run(generation);
    }
    loop.index = restored->iteration;
    was_left = restored->left;
    skipped_a_break_ = restored->left && restored->iteration < restored->count;
    if (position_.epoch) {
      // Inside an epoch, another number of steps means that the data or the batch size differ.
      // A finished loop stays finished, or the code that followed it would take effect twice.
      if (!was_left && count != restored->count) warn_of_changed_pass(generation, *restored, count);
    } else if (was_left && restored->iteration == restored->count && count > restored->count) {
      // A resumed run may have more steps than the original one. The operations that followed the
      // end of the shorter loop are then skipped instead of replayed.
      was_left = false;
      position_.pass = generation.log().pass();
    }
    load_state_if_reached();
  });
  loop.epoch_records = position_.records.size();
  current_ = loop;
  if (!was_left) return begin_step(loop);
  make_restart_point(loop);
  return std::nullopt;
}

// If the program has not reached the checkpoint's position yet and begins a loop that the
// checkpoint does not know, that loop is additional training. The operations that the earlier run
// performed in its place, such as saving, are then skipped instead of replayed.
void StepLoops::extend_resumed_run(WorkerGeneration& generation) {
  if (!pending_ || !pending_->is_checkpoint) return;
  if (skipped_a_break_) {
    throw Error(
        "the checkpoint was written after the program had left its last loop of steps early, so "
        "there is nothing to resume; to train for longer, write the outer loop with epochs()",
        ErrorCode::incompatible);
  }
  position_.pass = generation.log().pass();
}

std::optional<uint64_t> StepLoops::next_step(Cursor& loop) {
  // A new process could not restore its position in two loops that are open at once.
  if (current_.number > loop.number && current_.is_open) {
    throw Error(
        "two loops of steps are interleaved, as with zip(); use one loop, over a data set that "
        "combines both");
  }
  // A new process begins at the start of the epoch, so it would begin this loop anew.
  if (position_.epoch && position_.records.size() != loop.epoch_records) {
    throw Error(
        "a loop of steps continues from one epoch into the next, so a new process could not find "
        "its place in the data; begin a new loop in each epoch, or do not use epochs()");
  }
  operations_.require_outside_blocks("the next step");
  require_outside_step("the next step");
  if (steps_done() % model_.check_every == 0 || !last_step_was_finite()) require_finite_model();
  if (const auto examples = local_.take_trained_examples()) {
    slot_.try_once([&](WorkerGeneration& generation) { replicas_.step(generation, *examples); },
                   save_before_end_);
  }
  ++loop.index;
  return begin_step(loop);
}

std::optional<uint64_t> StepLoops::begin_step(Cursor& loop) {
  const bool is_last = loop.index >= loop.count;
  // The program expects the averaged model after a loop of local steps, so such a loop ends with a
  // pause.
  loop.is_open = !is_last || (is_local() && position_.counters.pause_is_due);
  current_ = loop;
  files_.fraction_of_steps_done = is_last ? 1 : static_cast<double>(loop.index) / loop.count;
  make_restart_point(loop);
  if (!loop.is_open) return std::nullopt;
  if (position_.counters.pause_is_due) pause(loop);
  if (is_last) return begin_step(loop);
  if (sync_.averages() && !is_local() && warm_start_is_over(loop)) switch_to_local_steps(loop);
  return loop.index;
}

bool StepLoops::warm_start_is_over(const Cursor& loop) const {
  // While a checkpoint of exact steps is being replayed, the steps stay exact, as they were when it
  // was written.
  if (pending_ && pending_->is_checkpoint &&
      (steps_done() < pending_->note.open.step || position_.pass < pending_->note.pass)) {
    return false;
  }
  const AverageOptions& options = sync_.average;
  if (options.rule.kind != AverageRule::Kind::diloco) return true;
  const double planned = double{1} * loop.count * (position_.epoch ? position_.epoch->count : 1);
  return static_cast<double>(steps_done()) >=
         std::min<double>(std::round(options.warm_start * planned), options.warm_start_limit);
}

// The workers compare their models when they meet for this operation, so all of them begin the
// local steps with the same model.
void StepLoops::switch_to_local_steps(const Cursor& loop) {
  position_.counters.steps_are_local = true;
  has_compared_model_ = false;
  operations_.run({.name = "the start of local steps",
                   .work = [this](WorkerGeneration&) { node_->accumulator.release_memory(); },
                   .may_stop = false});
  make_restart_point(loop);
}

void StepLoops::make_restart_point(const Cursor& loop) {
  loops_.make_restart_point(loop.id,
                            {.iteration = loop.index, .count = loop.count, .left = !loop.is_open});
  if (!loop.is_open) position_.after_loop();
}

// After a membership change, some workers may already be past the pause. The check for a stop
// request and the checkpoint are then skipped, and a later step asks for another pause.
void StepLoops::pause(const Cursor& loop) {
  operations_.run({.name = "a pause between two steps", .may_stop = false});
  position_.counters.pause_is_due = false;
  make_restart_point(loop);
  slot_.until_done([&](WorkerGeneration& generation) {
    if (!generation.closed_last_pass) return;
    last_pause_ = position_.counters.last_pass_ended;
    operations_.stop_if_requested(generation);
    files_.checkpoint_between_steps(generation);
  });
}

// A garbage collector may destroy a loop long after the program has left it. No restart point is
// made then, because it would have the wrong position. A new process replays the `break` instead.
void StepLoops::leave_steps(Cursor& loop) {
  const bool is_current = loop.number == current_.number &&
                          (!position_.epoch || position_.records.size() == loop.epoch_records);
  if (!std::exchange(loop.is_open, false) || !is_current) return;
  current_.is_open = false;
  if (micro_batches_ == 0 && std::uncaught_exceptions() == 0) make_restart_point(loop);
}

// The loop over micro-batches.

std::optional<uint32_t> StepLoops::first_micro_batch(uint32_t count) {
  operations_.require_outside_blocks("micro_batches()");
  require_outside_step("micro_batches()");
  if (count == 0 || count > kMaxMicroBatches) {
    throw Error(
        fmt::format("a step must have 1 to {} micro-batches, not {}", kMaxMicroBatches, count));
  }
  if (!current_.is_open) throw Error("call micro_batches() in the body of a loop of steps()");
  if (pending_ && steps_done() < pending_->note.open.step) {
    end_step(pending_->note.last_step);
    return std::nullopt;
  }
  micro_batches_ = count;
  if (is_local()) begin_local_step();
  return next_micro_batch();
}

// The scheme is suspended in a new generation until the models have been averaged in a pause.
void StepLoops::begin_local_step() {
  has_compared_model_ = true;  // from now on the models differ
  const auto attempt = [&](WorkerGeneration& generation) {
    if (generation.was_concluded) operations_.conclude(generation, generation.log().concluded());
    if (pending_) load_pending_state(generation);
    steps::TakeShare take;
    take.begun = {steps_done(), micro_batches_,
                  !generation.averaging.is_running || checkpoint_is_overdue(generation)};
    call_steps(generation, take);
    take.pause_follows = take.pause_follows || current_.index + 1 == current_.count;
    local_.begin(take);
    generation.has_final_checkpoint = false;
    generation.node.first_pass.reset();
  };
  slot_.until_done(attempt, save_before_end_);
}

std::optional<uint32_t> StepLoops::next_local_micro_batch() {
  computing_ = local_.next(upcoming_);
  if (computing_) {
    meter_.begin_micro_batch(steps_done(), micro_batches_);
    meter_.work.begin(WorkNote::Kind::micro_batch, steps_done(), *computing_);
    return computing_;
  }
  end_step(local_.end(outcome_));
  meter_.work.advance();
  has_stepped_in_epoch_ = position_.epoch.has_value();
  slot_.try_once([&](WorkerGeneration& generation) { report_progress(generation); });
  return std::nullopt;
}

std::optional<uint32_t> StepLoops::next_micro_batch() {
  if (computing_) {
    throw Error(fmt::format("micro-batch {} of step {} has ended without a call of contribute()",
                            *computing_, steps_done() + 1));
  }
  if (is_local()) return next_local_micro_batch();
  const auto attempt = [&](WorkerGeneration& generation) {
    steps::NextMicroBatch next;
    next.step = steps_done();
    if (meet(generation)) call_steps(generation, next);
    if (next.assignment) {
      computing_ = next.assignment->index;
      upcoming_ = std::move(next.assignment->upcoming);
      meter_.begin_micro_batch(steps_done(), micro_batches_);
      meter_.work.begin(WorkNote::Kind::micro_batch, steps_done(), *computing_);
      return;
    }
    end_step(node_->committed);
    meter_.work.advance();
    is_new_process_ = is_reference_for_new_processes_ = false;
    generation.has_final_checkpoint = false;
    generation.node.first_pass.reset();  // the model is no longer the one that the job began with
    report_progress(generation);
  };
  slot_.until_done(attempt, save_before_end_);
  return computing_;
}

void StepLoops::require_valid(const Contribution& contribution) const {
  if (!computing_) throw Error("call contribute() once in each iteration of micro_batches()");
  if (!is_local() && contribution.tensors.size() != model_.tensors.size()) {
    throw Error(fmt::format("a contribution has {} tensors, but the model has declared {}",
                            contribution.tensors.size(), model_.tensors.size()));
  }
  for (size_t t = 0; t < model_.tensors.size() && !is_local(); ++t) {
    const size_t size = contribution.tensors[t].size();
    if (size == 0 || size == (contribution.device ? 1 : model_.tensors[t].size)) continue;
    throw Error(fmt::format("the contribution to `{}` has {} values, but was declared with {}",
                            model_.tensors[t].name, size, model_.tensors[t].size));
  }
  if (!std::isfinite(static_cast<float>(contribution.weight))) {
    throw Error(fmt::format("the weight of a micro-batch must be a finite number, not {}",
                            contribution.weight));
  }
}

bool StepLoops::contribute(const Contribution& contribution) {
  require_valid(contribution);
  const uint32_t index = *std::exchange(computing_, std::nullopt);
  meter_.work.end();
  if (is_local()) {
    local_.add(contribution);
    slot_.try_once(
        [&](WorkerGeneration& generation) { generation.cost_injector.step(contribution.examples); },
        save_before_end_);
    return true;
  }
  bool is_charged = false, is_added = false;
  const auto attempt = [&](WorkerGeneration& generation) {
    if (is_added) return;  // the node has already reported the micro-batch to the new leader
    if (!std::exchange(is_charged, true)) generation.cost_injector.step(contribution.examples);
    if (!meet(generation)) return;
    steps::ClaimMicroBatch claim;
    claim.claim = {steps_done(), index};
    call_steps(generation, claim);
    if (!claim.claim.accepted) return;
    steps::ReportMicroBatch report;
    report.report = node_->add(index, micro_batches_, contribution);
    is_added = true;
    call_steps(generation, report);
  };
  slot_.until_done(attempt, save_before_end_);
  return is_added;
}

void StepLoops::end_step(steps::StepOutcome outcome) {
  outcome_ = std::move(outcome);
  micro_batches_ = 0;
  std::erase_if(upcoming_, [](const UpcomingMicroBatch& next) { return next.steps_ahead == 0; });
  ++position_.counters.steps;
  position_.counters.pause_is_due = position_.counters.pause_is_due || outcome_.pause;
  position_.met_in_generation.reset();
  files_.fraction_of_steps_done = (current_.index + 1.0) / current_.count;
  if (!position_.epoch || is_local()) return;
  const StepTotals& totals = outcome_.totals;
  // With a loss scaler, a step whose values overflow is normal, and is left out of the mean.
  const bool has_loss = !totals.values.empty() && std::isfinite(totals.values[0]);
  position_.record_steps(totals.examples, has_loss ? totals.examples : 0,
                         totals.values.empty() ? 0 : totals.values[0]);
}

void StepLoops::report_progress(WorkerGeneration& generation) {
  // In a local step only this node's share of the examples is known, so the total is extrapolated.
  const uint64_t in_step =
      is_local() && outcome_.micro_batches > 0
          ? outcome_.totals.examples * local_.micro_batches_of_step() / outcome_.micro_batches
          : outcome_.totals.examples;
  if (in_step > 0) examples_in_step_ = in_step;
  const uint64_t examples = generation.node.examples_done += examples_in_step_;
  RunReport* report = generation.report();
  if (!report || !report->events().wants_progress()) return;
  LiveState live{.epoch = position_.epoch ? position_.epoch->index + 1 : 1,
                 .epochs = position_.epoch ? position_.epoch->count : 1,
                 .epoch_share = (current_.index + 1.0) / current_.count,
                 .loss = outcome_.totals.values.empty() ? 0 : outcome_.totals.values[0],
                 .nodes = generation.place().nodes};
  if (const double seconds = generation.seconds_since_begin(); seconds > 0 && examples > 0) {
    live.samples_per_second = static_cast<double>(examples) / seconds;
    const double steps_left = (live.epochs - live.epoch + 1 - live.epoch_share) * current_.count;
    live.seconds_left =
        steps_left * static_cast<double>(examples_in_step_) / live.samples_per_second;
  }
  report->progress(live);
}

std::span<float> StepLoops::result(size_t tensor) const {
  if (tensor >= model_.tensors.size()) {
    throw Error(fmt::format("there is no tensor {}: the model has declared {}", tensor,
                            model_.tensors.size()));
  }
  require_outside_step("result()");
  const bool is_used =
      tensor < outcome_.largest.size() && outcome_.largest[tensor] != steps::kUnused;
  return is_used ? node_->accumulator.result(tensor) : std::span<float>();
}

}  // namespace hemiola::runtime

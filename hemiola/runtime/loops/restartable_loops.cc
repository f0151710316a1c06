#include "hemiola/runtime/loops/restartable_loops.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/runtime/files/run_report.h"

namespace hemiola::runtime {
namespace {

[[noreturn]] void throw_loop_had_ended() {
  throw Error(
      "the checkpoint was written after this loop with commit() had ended; resume with the same "
      "number of iterations, or start from the saved model");
}

}  // namespace

void RestartableLoops::add_variable(const std::string& name, Variable variable) {
  if (loops_entered_ > 0 || position_.counters.step_loops > 0) {
    throw Error(
        fmt::format("state `{}` is registered too late: do it before the training loop", name));
  }
  if (!variables_.emplace(name, std::move(variable)).second) {
    throw Error(fmt::format("state `{}` is registered twice", name));
  }
}

std::optional<RestartPoint> RestartableLoops::latest_point(WorkerGeneration& generation,
                                                           uint32_t loop) const {
  std::optional<RestartPoint> latest;
  const auto& logged = generation.log().restart_points();
  if (const auto found = logged.find(loop); found != logged.end()) latest = found->second;
  for (RestartPoint point : position_.inherited_restart_points) {
    if (point.loop != loop) continue;
    if (latest) point.records.insert(0, latest->records);
    latest = std::move(point);
  }
  return latest;
}

std::optional<LoopState> RestartableLoops::restore(WorkerGeneration& generation, uint32_t loop) {
  if (!is_inner_loop(loop)) records_in_points_ = position_.records.size();
  const std::optional<RestartPoint> point = latest_point(generation, loop);
  if (!point) return std::nullopt;
  LoopState state = decode_loop_state(point->state);
  for (const auto& [name, variable] : variables_) {
    const auto saved = state.variables.find(name);
    if (saved == state.variables.end()) {
      throw Error(
          fmt::format("the checkpoint has no state `{}`; resume with the program that wrote "
                      "it, or start from its saved model",
                      name));
    }
    variable.load(saved->second);
  }
  position_.pass = point->pass;
  position_.counters = state.counters;
  position_.samples_without_loss = state.samples_without_loss;
  position_.unsent_restart_points.clear();
  // after_jump() may abort the attempt, so it is called before the records are added. The next
  // attempt would otherwise add them a second time.
  operations_.after_jump(generation);
  position_.records.resize(records_in_points_);
  for (EpochRecord& record : decode_records(point->records + state.records_of_outer_loop)) {
    position_.records.push_back(std::move(record));
  }
  if (!is_inner_loop(loop)) records_in_points_ = position_.records.size();
  return state;
}

void RestartableLoops::make_restart_point(uint32_t loop, LoopState state) {
  state.counters = position_.counters;
  state.samples_without_loss = position_.samples_without_loss;
  for (const auto& [name, variable] : variables_) state.variables[name] = variable.save();
  std::string records = encode_records(std::span(position_.records).subspan(records_in_points_));
  if (is_inner_loop(loop)) {
    state.records_of_outer_loop = std::exchange(records, {});
  } else {
    records_in_points_ = position_.records.size();
  }
  RestartPoint point{loop, position_.pass, encode_loop_state(state), std::move(records)};
  auto& unsent = position_.unsent_restart_points;
  if (!unsent.empty() && unsent.back().loop == point.loop) {
    point.records = std::move(unsent.back().records.append(point.records));
    unsent.pop_back();
  }
  unsent.push_back(std::move(point));
}

void RestartableLoops::with_variables_preserved(const std::function<void()>& action) {
  std::map<std::string, std::string> saved;
  for (const auto& [name, variable] : variables_) saved[name] = variable.save();
  action();
  for (const auto& [name, variable] : variables_) variable.load(saved[name]);
}

bool RestartableLoops::job_is_in_later_loop(WorkerGeneration& generation) const {
  const auto& points = generation.log().restart_points();
  const auto has_later_steps = [&](const auto& entry) {
    return decode_loop_state(entry.second.state).counters.steps > position_.counters.steps;
  };
  return points.contains(loops_entered_) || std::ranges::any_of(points, has_later_steps);
}

std::optional<int> RestartableLoops::first_epoch(int count) {
  operations_.require_outside_blocks("epochs()");
  if (position_.epoch) throw Error("epochs() cannot be nested; use a plain loop inside an epoch");
  const auto wanted = static_cast<uint32_t>(std::max(count, 0));
  LoopState state{.count = wanted};
  const uint32_t loop = loops_entered_++;
  slot_.until_done([&](WorkerGeneration& generation) {
    // The checkpoint at the end of an earlier loop will lack the work of this one.
    if (wanted > 0) generation.has_final_checkpoint = false;
    const auto restored = restore(generation, loop);
    if (!restored) {  // the loop is new work, so its changes must not be dropped
      while (operations_.skip_last_changes(generation)) continue;
      return;
    }
    // A restart point from before a resume may have another count than the job has now.
    if (generation.is_newcomer() && restored->count != wanted &&
        seconds(restored->counters.last_pass_ended) > generation.log().history().resumed_at) {
      throw Error(fmt::format("this new process has a loop of {} epochs, but the job has {}",
                              wanted, restored->count));
    }
    report_records(generation);
    state.iteration = restored->iteration;
    // A loop that has ended continues only if the program now asks for another number of epochs,
    // and that number is higher than the number of epochs that are done.
    state.left = restored->left && (restored->count == wanted || state.iteration >= wanted);
    // If a program that never calls save() trains further, its result is the last epoch, and not
    // the model that the earlier run has kept.
    if (!state.left && state.iteration < wanted && files_.saves_only_at_end()) {
      position_.counters.saved_epoch = 0;
    }
    // A resumed run may have a different number of epochs. If that changes whether the loop
    // continues, the passes that were logged after the restart point no longer apply, and are
    // skipped.
    if (state.left || (!restored->left && state.iteration < wanted)) return;
    if (job_is_in_later_loop(generation)) {
      throw Error(
          fmt::format("the checkpoint was written after this loop of {} epochs had ended; "
                      "resume with the same number, or start from the saved model",
                      restored->count));
    }
    const ProgressLog& log = generation.log();
    if (!restored->left && (position_.pass < log.pass() || !log.done().empty())) {
      position_.has_abandoned_epoch = true;
    }
    position_.pass = log.pass();
  });
  position_.after_replay();
  has_had_epochs_ = true;
  planned_epochs_ = static_cast<uint32_t>(position_.records.size()) - state.iteration + wanted;
  position_.in_commit_loop = false;
  state.left = state.left || state.iteration >= wanted;
  make_restart_point(state);
  position_.in_restartable_loop = !state.left;
  if (state.left) ++position_.ended_epoch_loops;
  position_.after_zero_copy = false;
  if (!state.left) return begin_epoch(state.iteration, wanted);
  position_.after_loop();
  return std::nullopt;
}

std::optional<int> RestartableLoops::begin_epoch(uint32_t index, uint32_t count) {
  const double now = position_.counters.last_pass_ended;
  position_.epoch = {index, count, now};
  position_.samples_without_loss = 0;
  EpochRecord& record = position_.records.emplace_back();
  record.epoch = static_cast<uint32_t>(position_.records.size());
  record.elapsed = now;
  return static_cast<int>(index);
}

void RestartableLoops::complete_epoch(bool leaves_loop) {
  const ProgramPosition::Epoch epoch = *std::exchange(position_.epoch, std::nullopt);
  EpochRecord& record = position_.records.back();
  record.elapsed = position_.counters.last_pass_ended;
  if (record.seconds == 0) record.seconds = record.elapsed - epoch.began;
  has_new_record_ = true;
  position_.in_restartable_loop = !leaves_loop;
  if (leaves_loop) ++position_.ended_epoch_loops;
  position_.after_zero_copy = false;
  make_restart_point({epoch.index + 1, epoch.count, leaves_loop});
}

std::optional<int> RestartableLoops::next_epoch() {
  operations_.ensure_updates_applied("the end of the epoch");
  const ProgramPosition::Epoch epoch = *position_.epoch;
  const bool last = epoch.index + 1 == epoch.count;
  complete_epoch(last);
  slot_.until_done([&](WorkerGeneration& generation) {
    report_records(generation);
    files_.checkpoint_after_epoch(generation, last);
    if (last) position_.after_loop();
  });
  if (last) return std::nullopt;
  const std::optional<int> next = begin_epoch(epoch.index + 1, epoch.count);
  // The epoch may have no other collective operation at which the job could stop. After a
  // membership change, some workers may be past this point, so the job instead stops at the next
  // collective operation or epoch.
  slot_.until_done([&](WorkerGeneration& generation) {
    operations_.end_if_concluded(generation);
    if (generation.closed_last_pass) operations_.stop_if_requested(generation);
  });
  return next;
}

void RestartableLoops::leave_epochs() {
  // Inside a loop over blocks, only an exception can have ended the epoch. The job then fails, so
  // the epoch is not completed.
  if (position_.epoch && !operations_.inside_blocks && std::uncaught_exceptions() == 0) {
    complete_epoch(true);
    position_.after_loop();
  }
}

void RestartableLoops::enter_commit_loop() {
  // So many loops are hardly intended, and the log keeps a restart point for each of them.
  constexpr uint32_t kSuspiciousLoops = 100;
  const uint32_t loop = loops_entered_++;
  bool warns = ++commit_loops_entered_ == kSuspiciousLoops;
  slot_.until_done([&](WorkerGeneration& generation) {
    if (std::exchange(warns, false)) {
      generation.warn(fmt::format(
          "the program has begun {} loops with commit(), and each takes room in memory and in "
          "checkpoints; if they are meant as one loop, call commit() from one place only",
          kSuspiciousLoops));
    }
    generation.has_final_checkpoint = false;  // for the same reason as in first_epoch()
    const std::optional<LoopState> restored = restore(generation, loop);
    if (!restored) return skip_rest_of_checkpoint(generation);
    // The point is that of a loop over epochs if this loop had no iteration in the earlier run.
    if (restored->count > 0 || restored->left) throw_loop_had_ended();
    operations_.skip_changes_before_commit(generation);
  });
  position_.after_replay();
  position_.in_commit_loop = true;
  has_caught_up_ = false;
}

// The job has completed no pass in the iteration that begins now, or the log would have its restart
// point. The passes that are left thus belong to other code, typically to what followed the loop in
// a run with fewer iterations. If the process were to go on replaying, it would drop the pushes of
// iterations that are new.
void RestartableLoops::skip_rest_of_checkpoint(WorkerGeneration& generation) {
  // A replacement in a running job must reach the operation in which the others wait. It need not
  // take as many iterations as they did, for example if the loop ends after a certain time.
  if (!generation.log().ends_at_checkpoint()) return;
  if (job_is_in_later_loop(generation)) throw_loop_had_ended();
  operations_.skip_recorded_passes(generation, generation.log().pass());
}

void RestartableLoops::commit(std::string loop_name) {
  operations_.require_outside_blocks("commit()");
  if (position_.epoch)
    throw Error("commit() cannot be called inside epochs(), which commits automatically");
  if (!position_.in_commit_loop || loop_name != commit_loop_name_) {
    commit_loop_name_ = std::move(loop_name);
    enter_commit_loop();
  } else if (!has_caught_up_) {
    slot_.until_done([&](WorkerGeneration& generation) {
      skip_rest_of_checkpoint(generation);
      has_caught_up_ = !generation.catching_up();
    });
  }
  position_.in_restartable_loop = true;
  position_.worked_since_commit = false;
  position_.after_zero_copy = false;
  make_restart_point({});
}

void RestartableLoops::log(const std::vector<Metric>& metrics) {
  auto& records = position_.records;
  const bool own_record = !position_.epoch && (!has_had_epochs_ || records.empty());
  if (own_record) {
    const double before = records.empty() ? 0 : records.back().elapsed;
    EpochRecord& record = records.emplace_back();
    record.epoch = static_cast<uint32_t>(records.size());
    record.elapsed = position_.counters.last_pass_ended;
    record.seconds = record.elapsed - before;
  }
  EpochRecord& record = records.back();
  for (const Metric& metric : metrics) {
    const auto same = std::ranges::find(record.metrics, metric.name, &Metric::name);
    if (metric.name == "loss") {
      record.loss = metric.value;
    } else if (same != record.metrics.end()) {
      same->value = metric.value;
    } else {
      record.metrics.push_back(metric);
    }
  }
  if (!own_record) return;
  has_new_record_ = true;
  slot_.until_done([&](WorkerGeneration& generation) { report_records(generation); });
}

void RestartableLoops::report_records(WorkerGeneration& generation) {
  const bool is_new = std::exchange(has_new_record_, false);
  if (generation.node.archive && generation.is_first_of_node()) {
    generation.node.archive->update(position_.complete_records(), position_.pass);
  }
  RunReport* report = generation.report();
  if (!report || generation.catching_up()) return;
  // A resumed run may replay the epoch that its checkpoint has completed.
  const bool replayed = position_.complete_records().size() <= generation.node.first_epoch;
  report->add_records(position_.complete_records(), is_new && !replayed, planned_epochs_);
}

}  // namespace hemiola::runtime

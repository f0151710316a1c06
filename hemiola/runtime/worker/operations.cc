#include "hemiola/runtime/worker/operations.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/core/hash.h"
#include "hemiola/core/text/human.h"

namespace hemiola::runtime {
namespace {

constexpr std::string_view kDiscardedPass = "a discarded pass";
// A program may change the model after both its last restart point and its last collective
// operation. If the job's last checkpoint has these changes, conclude() adds a pass of this name to
// the log. A resumed run, which repeats that part of the program, is then still catching up and
// does not apply them again. The text is stored in checkpoints, so it must not change.
constexpr std::string_view kLastChanges = "the end of a loop with commit()";
// The same for a program that has left its loop right after Run::commit(). Its changes precede that
// call, so a resumed run is no longer catching up once it has reached it.
constexpr std::string_view kChangesBeforeCommit = "the changes before the last commit()";

// The hash has only 32 bits, so that its sum over all workers is exact in a double.
double hash_of_name(std::string_view name) { return static_cast<double>(hash_bytes(name) >> 32); }

// `sums` start with the number of workers and the sum of their hashes.
bool all_have_called(const std::vector<double>& sums, std::string_view name) {
  return sums.size() >= 2 && sums[1] == sums[0] * hash_of_name(name);
}

// Workers compare this text as a part of each operation's name. A worker with fewer epochs would
// otherwise wait forever for the others in its last checkpoint, in which no names are compared.
std::string epochs_text(const ProgramPosition& position) {
  return position.epoch ? fmt::format(" in a loop of {} epochs", position.epoch->count) : "";
}

}  // namespace

Error Operations::mismatch(std::string_view call) const {
  return Error(fmt::format(
      "collective operation {} is {} in worker {}, and something else in another worker or in the "
      "checkpoint: all workers must call the collective operations in the same order",
      position_.pass + 1, call, worker_));
}

void Operations::fail_unless_like_leader(WorkerGeneration& generation,
                                         const std::string& call) const {
  const double length =
      generation.sum({generation.is_leader() ? static_cast<double>(call.size()) : 0})[0];
  std::vector<double> characters(static_cast<size_t>(length));
  if (generation.is_leader()) characters.assign(call.begin(), call.end());
  std::string leaders_call;
  for (const double c : generation.sum(std::move(characters))) leaders_call += static_cast<char>(c);
  // The workers that differ never take part in this sum, so it ends with the generation.
  if (call == leaders_call) generation.sum({});
  generation.fail(Error(fmt::format(
      "collective operation {} is {} in worker {}, but {} on the leader: all workers must call the "
      "collective operations in the same order, with the same data",
      position_.pass + 1, call, worker_, leaders_call)));
}

PassTotals Operations::advance(PassTotals totals) {
  ++position_.pass;
  position_.counters.last_pass_ended = totals.ended;
  position_.unsent_restart_points.clear();
  position_.met_in_generation.reset();
  position_.changed = position_.stepped = false;
  position_.worked_since_commit = true;
  if (all_have_called(totals.reduced, kDiscardedPass)) {
    position_.counters.blocks_before += static_cast<uint64_t>(totals.reduced.at(2));
  }
  totals.reduced.erase(totals.reduced.begin(), totals.reduced.begin() + 2);
  return totals;
}

void Operations::skip_recorded_passes(WorkerGeneration& generation, uint32_t end) {
  if (position_.pass >= end) return;
  rows_.push_changes(generation);  // while catching up, this drops them
  while (position_.pass < end) {
    const PassTotals* totals = generation.log().totals(position_.pass);
    if (!totals) throw mismatch("commit()");
    advance(*totals);
  }
  position_.after_replay();
  rows_.refresh_replicas(generation);
}

bool Operations::skip_if_next(WorkerGeneration& generation, std::string_view name) {
  const PassTotals* totals =
      generation.catching_up() ? generation.log().totals(position_.pass) : nullptr;
  if (!totals || !all_have_called(totals->reduced, name)) return false;
  skip_recorded_passes(generation, position_.pass + 1);
  return true;
}

void Operations::skip_changes_before_commit(WorkerGeneration& generation) {
  skip_if_next(generation, kChangesBeforeCommit);
}

bool Operations::skip_last_changes(WorkerGeneration& generation) {
  return skip_if_next(generation, kLastChanges) || skip_if_next(generation, kChangesBeforeCommit);
}

std::optional<PassTotals> Operations::recorded(WorkerGeneration& generation,
                                               std::string_view name) {
  replicas_.resume_exchanges(generation);
  while (generation.catching_up()) {
    const PassTotals* totals = generation.log().totals(position_.pass);
    if (totals && all_have_called(totals->reduced, kDiscardedPass)) {
      advance(*totals);
      continue;
    }
    if (skip_last_changes(generation)) continue;
    if (totals && all_have_called(totals->reduced, name)) {
      rows_.push_changes(generation);
      PassTotals replayed = advance(*totals);
      position_.after_replay();
      return replayed;
    }
    if (!generation.node.first_pass) throw mismatch(name);
    throw Error(fmt::format("collective operation {} is {}, but the checkpoint recorded a "
                            "different operation at that point; resume with the program that wrote "
                            "it, or start from its saved model with --resume RUN/model",
                            position_.pass + 1, name),
                ErrorCode::incompatible);
  }
  end_if_concluded(generation);
  before_new_operation(generation);
  return std::nullopt;
}

// Every operation begins with the same barriers and sum. Workers that are in different operations
// therefore meet here, and detect the mismatch.
bool Operations::synchronise(WorkerGeneration& generation, const std::string& call, bool averages) {
  rows_.push_changes_together(generation);
  replicas_.end_exchanges(generation);
  generation.state->barrier();
  std::vector<double> sums = {1, hash_of_name(call), position_.changed ? 1.0 : 0.0};
  std::ranges::copy(rows_.adam_counts(), std::back_inserter(sums));
  sums = generation.sum(std::move(sums));
  if (!all_have_called(sums, call)) fail_unless_like_leader(generation, call);
  rows_.share_adam_counts(std::span(sums).subspan(3));
  // With exact steps, only the steps count as training, and they keep their own records.
  const bool replicas_changed = averages && replicas_.average(generation) && !generation.node.steps;
  const bool anyone_changed = sums[2] > 0 || replicas_changed;
  if (anyone_changed) {
    // Remembers the change in case the attempt is aborted below. The next attempt would find the
    // replicas averaged already, and conclude that nobody has trained.
    position_.changed = true;
    generation.model_is_evaluated = false;
    generation.state->end_pass();
    generation.state->request_safe_point(true);
  }
  expiry_.remove_expired_rows(generation);
  position_.changed = position_.stepped = false;
  return anyone_changed;
}

std::optional<PassTotals> Operations::close(WorkerGeneration& generation, std::string_view name,
                                            std::vector<double> values,
                                            std::vector<BlockDone> done) {
  // Once the pass is closed, a faster worker may push with its next step. The replicas are read
  // before that, so that all workers leave the operation with the same values.
  if (rows_.shares_replicas_through_tables()) rows_.refresh_replicas(generation);
  warn_of_large_state(generation);
  warn_of_large_results(generation, values.size());
  values.insert(values.begin(), {1, hash_of_name(name)});
  auto totals = generation.close_pass(std::move(values), std::move(done));
  if (!totals) return std::nullopt;
  if (!all_have_called(totals->reduced, name)) throw mismatch(name);
  generation.meter.work.advance();
  return advance(std::move(*totals));
}

void Operations::warn_of_large_state(const WorkerGeneration& generation) {
  constexpr uint64_t kLargeStateBytes = 16 << 20;
  const uint64_t bytes = position_.unsent_state_bytes();
  if (bytes < kLargeStateBytes || std::exchange(warned_of_large_state_, true)) return;
  generation.warn(fmt::format(
      "the objects of state() take {}, and are sent to all nodes in every epoch or commit(), which "
      "is slow; keep large arrays in a table or a replica instead",
      human_bytes(bytes)));
}

// The log keeps all results since the last restart point, and a recovery sends it in one message.
void Operations::warn_of_large_results(const WorkerGeneration& generation, size_t new_values) {
  constexpr uint64_t kLargeResultsBytes = 64 << 20;
  if (!position_.unsent_restart_points.empty()) result_bytes_ = 0;
  result_bytes_ += new_values * sizeof(double);
  if (result_bytes_ < kLargeResultsBytes || std::exchange(warned_of_large_results_, true)) return;
  generation.warn(fmt::format(
      "the results of sum() since the last epoch or commit() take {}, and above 256 MB the job "
      "cannot survive the loss of a node; use shorter epochs or a loop with commit(), or keep "
      "large arrays in a table or a replica",
      human_bytes(result_bytes_)));
}

void Operations::discard_pass(WorkerGeneration& generation) {
  // The numbers of this pass's blocks are in the stamps of exact tables. The pass records how many
  // numbers to skip, so that they are not used again.
  const double numbers_to_skip =
      generation.is_leader() ? generation.log().done().rbegin()->first + 1.0 : 0;
  const auto met = position_.met_in_generation;  // the programs stay in the same operation
  close(generation, kDiscardedPass, {numbers_to_skip});
  position_.met_in_generation = met;
}

std::vector<double> Operations::run(const Call& call) {
  require_outside_blocks(call.name);
  std::optional<PassTotals> totals;
  const auto attempt = [&](WorkerGeneration& generation) {
    generation.meter.work.set_in_collective(true);
    if (totals) end_if_concluded(generation);
    if (!totals) totals = recorded(generation, call.name);
    if (!totals) {
      generation.begin_new_work();
      synchronise(generation, call.name + call.arguments + epochs_text(position_), call.averages);
      if (call.work) call.work(generation);
      const double previous_end = position_.counters.last_pass_ended;
      std::vector<double> values = call.values;
      std::ranges::copy(tally.own(), std::back_inserter(values));
      totals = close(generation, call.name, std::move(values));
      if (call.may_stop && (!call.has_succeeded || call.has_succeeded(totals->reduced))) {
        stop_if_requested(generation);
        files_.checkpoint_after_operation(generation, previous_end);
      }
    }
    rows_.refresh_replicas(generation);
    generation.meter.work.set_in_collective(false);
  };
  slot_.until_done(attempt, [&] {
    if (!totals && before_end) before_end();
  });
  position_.after_zero_copy = false;
  std::vector<double>& sums = totals->reduced;
  if (sums.size() > call.values.size()) {
    tally.apply(std::span(sums).subspan(call.values.size()));
    sums.resize(call.values.size());
  }
  return std::move(sums);
}

void Operations::stop_if_requested(WorkerGeneration& generation) {
  if (generation.stopping()) conclude(generation, Concluded::early);
}

void Operations::end_if_concluded(WorkerGeneration& generation) {
  if (generation.was_concluded && !generation.catching_up()) {
    conclude(generation, generation.log().concluded());
  }
}

void Operations::record_last_changes(WorkerGeneration& generation) {
  const bool follows_epochs = position_.ended_epoch_loops > 0 && !position_.epoch;
  if (!position_.in_commit_loop && !follows_epochs) return;
  position_.changed = true;  // the next attempt must know this if this one is aborted
  if (position_.in_commit_loop) {
    const bool changes_follow_commit = generation.any(position_.worked_since_commit);
    close(generation, changes_follow_commit ? kLastChanges : kChangesBeforeCommit, {});
  } else if (files_.needs_last_checkpoint(generation)) {
    // Without a new checkpoint, a run would resume from that of the last epoch. That one lacks the
    // changes, so the resumed run has to repeat them.
    close(generation, kLastChanges, {});
  }
}

void Operations::conclude(WorkerGeneration& generation, Concluded how) {
  generation.defer_rebalancing();
  if (!generation.was_concluded) {
    const bool is_complete = how == Concluded::complete;
    const bool changed =
        synchronise(generation, is_complete ? "finish()" : "the end of a stopped job");
    if (changed) generation.begin_new_work();
    if (is_complete && changed && !generation.node.steps) record_last_changes(generation);
    files_.conclude(generation, how);
  }
  Finish finish;
  generation.port.call(finish);
  throw JobEnded("this worker has finished");
}

void Operations::require_outside_blocks(std::string_view name) const {
  if (!inside_blocks) return;
  throw Error(
      fmt::format("worker {} reached {} before its loop over blocks had ended; inside a block, use "
                  "add() for sums and do not `break`",
                  worker_, name));
}

void Operations::ensure_updates_applied(const std::string& name) {
  require_outside_blocks(name);
  if (position_.after_zero_copy) return require_no_updates("for_each_block() or evaluate()", name);
  run({.name = name, .may_stop = false});
}

void Operations::require_no_updates(std::string_view since, std::string_view before) {
  slot_.until_done([&](WorkerGeneration& generation) { rows_.push_edits(generation); });
  if (!position_.changed && !position_.stepped) return;
  throw Error(
      fmt::format("worker {} has pushed or stepped between {} and {}; call barrier() after the "
                  "last push or step",
                  worker_, since, before));
}

}  // namespace hemiola::runtime

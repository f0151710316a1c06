#include "hemiola/runtime/worker/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {
namespace {

// The first values of the sum that closes a pass.
enum PassHeader : size_t { kNameHash, kWantsPause, kHasWritten, kHasChanges, kPassHeaderSize };

// The hash has only 32 bits, so that its sum over all workers is exact in a double.
double hash_of_name(std::string_view name) { return static_cast<double>(hash_bytes(name) >> 32); }

double one_if(bool holds) { return holds ? 1 : 0; }

}  // namespace

void Operations::fail_unless_like_leader(WorkerGeneration& generation,
                                         const std::string& call) const {
  const auto characters =
      generation.all_gather({call.begin(), generation.is_leader() ? call.end() : call.begin()});
  const std::string leaders_call(characters.begin(), characters.end());
  // The workers that differ never take part in this sum, so it ends with the generation.
  if (call == leaders_call) generation.sum({});
  generation.fail(
      Error(fmt::format("worker {} has reached {}, but the leader {}: all workers must call the "
                        "collective operations in the same order, with the same data",
                        worker_, call, leaders_call)));
}

std::optional<PassTotals> Operations::begin(WorkerGeneration& generation) {
  if (generation.has_missed_result()) return advance(generation.log().last_totals());
  generation.finish_if_concluded();
  local_.wait_for_device();
  model_.borrowed.resume_exchanges(generation);
  arrivals_.meet(generation);
  return std::nullopt;
}

// Every operation begins with the same barriers and sum, so workers in different ones meet here.
bool Operations::synchronise(WorkerGeneration& generation, const std::string& call, bool averages) {
  std::vector<double> sums = model_.flush(generation);
  state_.append_to(sums);
  sums.push_back(hash_of_name(call));
  sums = generation.sum(std::move(sums));
  if (sums.back() != generation.place().workers() * hash_of_name(call))
    fail_unless_like_leader(generation, call);
  sums.pop_back();
  if (state_.take_whether_hashes_differ(sums)) state_.compare(generation);
  const bool has_changes = model_.settle(generation, sums, averages);
  if (has_changes) note_changes();
  return has_changes;
}

std::optional<PassTotals> Operations::close(WorkerGeneration& generation, std::string_view name,
                                            std::vector<double> values,
                                            std::vector<BlockDone> done) {
  // Once the pass is closed, a faster worker may push. All must leave with the same replicas.
  if (model_.mirrored.are_shared()) model_.mirrored.refresh(generation);
  const bool wants_pause = checkpoints_.is_requested() || generation.wants_pause(INFINITY);
  values.insert(values.begin(), {hash_of_name(name), one_if(wants_pause), one_if(has_written_),
                                 one_if(has_seen_changes_)});
  auto totals = generation.close_pass(std::move(values), std::move(done));
  if (!totals) return std::nullopt;
  if (totals->reduced[kNameHash] != generation.place().workers() * hash_of_name(name)) {
    fail_unless_like_leader(generation, std::string(name));
  }
  if (name != kPause) generation.meter.work.advance();
  return advance(std::move(*totals));
}

PassTotals Operations::advance(PassTotals totals) {
  std::vector<double>& sums = totals.reduced;
  position_.end_pass(totals.ended);
  if (sums[kHasWritten] > 0) position_.note_write();
  wants_pause_ = sums[kWantsPause] > 0;
  passes_with_changes_ += sums[kHasChanges] > 0;
  has_written_ = has_seen_changes_ = omits_barrier_ = false;
  model_.mirrored.end_mean();
  sums.erase(sums.begin(), sums.begin() + kPassHeaderSize);
  return totals;
}

std::vector<double> Operations::run(const Call& call) {
  std::string text = call.name + call.arguments;
  if (position_.epoch()) text += fmt::format(" in a loop of {} epochs", position_.epoch()->count);
  std::optional<PassTotals> totals;
  local_.wait_for_device();
  if (call.averages) arrivals_.compare_models_next();
  const auto attempt = [&](WorkerGeneration& generation) {
    generation.meter.work.set_in_collective(true);
    if (!totals) totals = begin(generation);
    if (!totals) {
      generation.begin_new_work();
      synchronise(generation, text, call.averages);
      if (call.work) call.work(generation);
      std::vector<double> values = call.values;
      if (program_.is_local()) std::ranges::copy(local_.tally(), std::back_inserter(values));
      totals = close(generation, call.name, std::move(values));
    }
    model_.mirrored.refresh(generation);
    generation.meter.work.set_in_collective(false);
  };
  slot_.until_done(attempt, call.before_end);
  if (std::exchange(steps_at_last_call_, program_.steps_done()) != program_.steps_done()) {
    has_used_model_first_ = call.precedes_use_of_model;
  }
  if (call.averages) pass_after_average_ = position_.pass();
  std::vector<double>& sums = totals->reduced;
  if (program_.is_local()) local_.apply_tally(std::span(sums).subspan(call.values.size()));
  sums.resize(call.values.size());
  return std::move(sums);
}

void Operations::require_outside_loops(std::string_view name) const {
  if (is_in_blocks_) {
    throw Error(fmt::format(
        "worker {} reached {} before its loop over blocks had ended; inside a block, use "
        "add() for sums and do not `break`",
        worker_, name));
  }
  if (program_.micro_batches() == 0) return;
  throw Error(
      fmt::format("the program reached {} before its loop over the micro-batches of step {} had "
                  "ended; do not use `break` or a collective operation in that loop",
                  name, program_.steps_done() + 1));
}

void Operations::ensure_updates_applied(const Call& call) {
  if (std::exchange(omits_barrier_, false))
    return require_no_updates("for_each_block() or evaluate()", call.name);
  run(call);
}

void Operations::require_no_updates(std::string_view since, std::string_view before) {
  slot_.until_done([&](WorkerGeneration& generation) { model_.reads.push_edits(generation); });
  if (!has_written_ && !model_.access.has_changed()) return;
  throw Error(
      fmt::format("worker {} has pushed or stepped between {} and {}; call barrier() after the "
                  "last push or step",
                  worker_, since, before));
}

}  // namespace hemiola::runtime

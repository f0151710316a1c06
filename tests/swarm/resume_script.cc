#include "tests/swarm/resume_script.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

namespace hemiola::swarm {
namespace {

constexpr uint32_t kMicroBatches = 4, kEvaluationBlocks = 4;
constexpr float kSwapOffset = 2, kRounding = 1e-4F;
constexpr float kPruned = -4;  // what pruning adds to the first cell

class ScriptRun {
 public:
  ScriptRun(Run& run, const Script& script, Witness& witness)
      : run_(run),
        script_(script),
        witness_(witness),
        joins_(++witness.run.workers_started > run.workers()),
        cells_(script.first_cell_of(script.max_epochs)) {
    if (joins_ && witness.run.is_swapped) witness.reached.insert("join while swapped");
    declare();
  }

  void run() {
    if (script_.works_before_loop) {
      evaluate(0);
      edit(0);
    }
    if (script_.outer == Script::Outer::none) {
      train_epoch(0);
    } else {
      train_epochs();
    }
    conclude();
    run_.finish();
  }

 private:
  void declare() {
    if (script_.defect != Defect::variables_not_restored) run_.state("variables", variables_);
    if (script_.has_steps()) {
      const auto bytes = std::as_writable_bytes(std::span(cells_));
      steps_ = run_.exact_steps(
          {.tensors = {{"gradient", 1, false}},
           .save = [bytes] { return std::vector<std::span<const std::byte>>{bytes}; },
           .load = [bytes](auto saved) { std::ranges::copy(saved, bytes.begin()); },
           .averaged = {cells_}});
      return;
    }
    if (script_.model == ModelKind::table) {
      table_ = run_.table(
          "cells",
          {.rows = cells_.size(), .exactly_once = script_.defect != Defect::repeated_push_counts});
    } else {
      run_.replica("cells", cells_);
    }
    pushes_ = run_.table("pushes", {.rows = 1});
  }

  void train_epochs() {
    const bool is_endless = script_.outer == Script::Outer::endless;
    for (const int epoch : run_.epochs(is_endless ? Run::kEndless : script_.epochs)) {
      if (is_endless && epoch >= script_.epochs) break;
      witness_.require(epoch < script_.epochs, "an epoch beyond the last one began");
      check_variables(script_.first_cell_of(epoch));
      train_epoch(epoch);
      if (epoch + 1 == script_.epochs && script_.defect == Defect::pruned_in_checkpoint) prune();
      if (epoch == script_.breaks_after_epoch) {
        variables_.epochs_at_break = script_.epochs;
        break;
      }
    }
  }

  void train_epoch(int epoch) {
    uint32_t cell = script_.first_cell_of(epoch);
    if (script_.evaluates_at_top) evaluate(cell);
    if (script_.pushes_at_top) push();
    if (script_.edits_at_top) edit(cell++);
    for (uint32_t loop = 0; loop < script_.loops; ++loop) {
      steps_ ? take_steps(cell) : train_blocks(cell);
      cell += script_.length;
      if (script_.evaluates_after_loops) evaluate(cell);
      if (script_.requests_checkpoints) run_.checkpoint();
    }
  }

  void train_blocks(uint32_t first) {
    for (const Examples block : run_.blocks(script_.length, 1)) {
      const auto cell = static_cast<uint32_t>(first + block[0]);
      check_variables(first);
      check_model(first, first + script_.length);
      note_training(cell);
      add(cell, 1);
      run_.add(1);
      run_.step();
      work(1);
    }
    variables_.cells += static_cast<uint32_t>(run_.totals()[0]);
  }

  void take_steps(uint32_t first) {
    const float share = 1.0F / kMicroBatches;
    for (const uint64_t step : steps_->steps(script_.length + 3 * script_.breaks_steps)) {
      const auto cell = static_cast<uint32_t>(first + step);
      check_variables(cell);
      check_model_in_step(first, cell);
      float own = 0;
      for ([[maybe_unused]] const uint32_t index : steps_->micro_batches(kMicroBatches)) {
        note_training(cell);
        work(share);
        steps_->contribute({.tensors = {{&share, 1}}, .examples = 1});
        own += share;
      }
      add(cell, steps_->is_local() ? own : steps_->result(0)[0]);
      ++variables_.cells;
      if (script_.evaluates_in_step && step % 8 == 1) {
        // Until then, slower workers still average with this one's weights.
        if (script_.swaps_weights && steps_->is_local()) run_.barrier();
        evaluate(cell + 1);
      }
      if (script_.requests_checkpoints && step == 2) run_.checkpoint();
      if (script_.breaks_steps && step + 1 == script_.length) {
        if (steps_->is_local()) run_.barrier();  // `break` does not average
        break;
      }
    }
  }

  void evaluate(uint32_t cell) {
    const bool swaps = script_.swaps_weights && !table_;
    const std::vector<float> own = cells_;
    if (swaps) {
      for (float& value : cells_) value += kSwapOffset;
      witness_.run.is_swapped = true;
    }
    for (const Examples block : run_.blocks(kEvaluationBlocks, 1, {Purpose::evaluation})) {
      check_model(cell, cell, swaps ? kSwapOffset : 0);
      run_.add(static_cast<double>(cell * block.size()));
      work(0.5);
    }
    witness_.require(run_.totals()[0] == cell * kEvaluationBlocks,
                     "an evaluation has other totals");
    if (script_.defect == Defect::swapped_at_boundary) {
      for ([[maybe_unused]] const Examples block : run_.blocks(kEvaluationBlocks, 1)) work(1);
    }
    if (swaps) std::ranges::copy(own, cells_.begin());
    witness_.run.is_swapped = false;
  }

  // A change outside of blocks and steps, with a sum whose result a new process cannot compute.
  void edit(uint32_t cell) {
    const double sum = run_.sum(run_.now());
    if (run_.has_state()) witness_.sums[cell] = sum;
    witness_.require(sum == witness_.sums[cell], "sum() has another result than it had in the job");
    add_together(cell, 1);
    ++variables_.cells;
  }

  void push() {
    if (script_.defect != Defect::push_dropped || witness_.run.follows.empty())
      pushes_->push({0}, {1});
    variables_.pushes += static_cast<int>(run_.sum(1));
  }

  void prune() {
    if (script_.prunes_at_end && !std::exchange(has_pruned_, true)) add_together(0, kPruned);
  }

  void conclude() {
    const uint32_t end = variables_.cells;
    witness_.require(end >= script_.first_cell_of(script_.epochs) ||
                         variables_.epochs_at_break == script_.epochs,
                     fmt::format("the loop ended early, at cell {}", end));
    // With fewer epochs than before, the snapshot may be from the middle of a loop.
    const uint32_t unfinished = script_.epochs < witness_.most_epochs ? script_.length : 0;
    check_model(end, end + unfinished);
    run_.barrier();
    prune();
    if (script_.pushes_at_end) push();
    work(1);
    run_.barrier();
    check_model(end, end + unfinished);
    witness_.run.first_cell_at_end = model()[0];
    if (!pushes_) return;
    const auto pushes = static_cast<int>(pushes_->values()[0]);
    witness_.require(std::abs(pushes - variables_.pushes) <= witness_.workers_killed,
                     fmt::format("the table has {} of {} pushes", pushes, variables_.pushes));
  }

  std::vector<float> model() const { return table_ ? table_->values() : cells_; }

  void add(uint32_t cell, float value) {
    if (table_) return table_->push({cell}, {value});
    cells_.at(cell) += value;
  }

  void add_together(uint32_t cell, float value) {
    if (!table_) return add(cell, value);
    run_.once([&] { add(cell, value), work(0.5); });
  }

  void work(double cells) {
    if (witness_.run.on_work) witness_.run.on_work(run_.now());
    run_.spend(cells * kSecondsPerCell * run_.workers());
  }

  void note_training(uint32_t cell) {
    witness_.require(!witness_.saved.contains(cell), fmt::format("cell {} is trained again", cell));
    const bool is_first_of_run = witness_.run.trained.empty();
    witness_.run.trained.insert(cell);
    if (std::exchange(has_trained_, true)) return;
    if (joins_) witness_.reached.insert("join");
    if (script_.max_epochs > 1 || !(joins_ || is_first_of_run)) return;
    const std::vector<float> values = model();
    const auto done =
        std::count_if(values.begin() + script_.first_cell_of(0) + script_.edits_at_top,
                      values.end(), [](float value) { return value > kRounding; });
    // Work that an earlier stop has saved does not show that a periodic checkpoint was written.
    const bool is_periodic = witness_.saved.empty() && !script_.requests_checkpoints;
    if (done % script_.length == 0) return;
    if (joins_ || is_periodic || witness_.run.follows == "stop")
      witness_.reached.insert((joins_ ? "join" : witness_.run.follows) + " in a long epoch");
  }

  void check_variables(uint32_t cell) {
    witness_.require(variables_.cells == cell,
                     fmt::format("the variables of cell {} at cell {}", variables_.cells, cell));
  }

  void check_model_in_step(uint32_t first, uint32_t cell) {
    if (script_.model == ModelKind::exact_steps) return check_model(cell, cell);
    check_model(first, first + script_.length);
  }

  bool is_edited(uint32_t cell) const {
    const uint32_t first = script_.first_cell_of(0);
    return cell < first ||
           (script_.edits_at_top && (cell - first) % script_.cells_per_epoch() == 0);
  }

  // The cells before `done` are complete, and those from `untouched` on are not begun.
  void check_model(uint32_t done, uint32_t untouched, float offset = 0) {
    const bool is_exact = table_ || script_.model == ModelKind::exact_steps;
    const std::vector<float> values = model();
    for (uint32_t cell = 0; cell < values.size(); ++cell) {
      const float value = values[cell] - offset - (cell == 0 && has_pruned_ ? kPruned : 0);
      float low = cell < done, high = cell < untouched;
      if (!is_exact && !is_edited(cell)) {
        // A failure may lose what was not averaged yet, and repeat what was.
        low *= witness_.workers_killed > 0 || witness_.may_drop_work ? 0 : 2 * kRounding;
        high *= static_cast<float>(1 + witness_.workers_killed);
      }
      if (value >= low - kRounding && value <= high + kRounding) continue;
      return witness_.require(false, fmt::format("worker {} at cell {}, {:.4f} s: cell {} is {}",
                                                 run_.id(), done, run_.now(), cell, value));
    }
  }

  Run& run_;
  const Script& script_;
  Witness& witness_;
  const bool joins_;
  std::vector<float> cells_;  // the model, unless it is in `table_`
  std::optional<Table> table_;
  std::optional<Table> pushes_;  // counts the pushes outside of blocks and once()
  std::optional<ExactSteps> steps_;
  struct {
    uint32_t cells = 0;  // that are complete
    int pushes = 0, epochs_at_break = 0;
  } variables_;
  bool has_trained_ = false, has_pruned_ = false;
};

}  // namespace

void run_script(Run& run, const Script& script, Witness& witness) {
  ScriptRun(run, script, witness).run();
}

}  // namespace hemiola::swarm

// A worker's part in what a run leaves on disk: checkpoints, the model, the summary. All workers of
// the job make the same calls in the same order, while none of them trains.
//
// The job ends only when all nodes know that the results are there. So whoever dies before, the
// next leader writes them; and whoever dies after, nobody touches them again.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/train/worker.h"

namespace hemiola {

class WorkerFiles {
 public:
  // `passes`, `recovered`, `winds_up`: the worker keeps them up to date. All must outlive this.
  WorkerFiles(WorkerPort& port, NodeShare& share, SharedState& state, Checkpoints::Sum sum,
              const std::vector<PassTotals>& passes, const RowsRecovered& recovered,
              const bool& winds_up)
      : port_(port),
        share_(share),
        state_(state),
        sum_(std::move(sum)),
        passes_(passes),
        recovered_(recovered),
        winds_up_(winds_up) {}

  // Runs that are to be equal bit by bit can resume only between epochs. Keeps the present state in
  // memory, for a checkpoint within the next epoch.
  void hold();
  bool goes_back() const { return held_ && held_at_ == passes_.size(); }
  // Writes one if it is due. `within`: an epoch, of which blocks may be done.
  void checkpoint(bool last, bool within);
  // Returns when the last one of a run that ends early is on disk, or has failed.
  void checkpoint_to_end();

  // Brings the model to rest on the nodes. Throws NonFiniteValue on a node whose part is not
  // finite, before anything is written or reported.
  void gather_finite_model();

  // The model of the best epoch so far. A full disk is no reason to end the run.
  void save_best() {
    gather_finite_model();
    try_to_save();
  }
  // The model of this epoch is in the run's folder. It is not if a node died before it was saved,
  // or if the run was resumed in another folder.
  bool has_model_of(uint32_t epoch);

  // Saves the model if asked to, and publishes the summary. Throws Error where that failed.
  void conclude(bool saves, Concluded how);
  // Under an earlier membership.
  bool was_concluded();

 private:
  bool is_first() const { return port_.worker().value == 0; }
  bool speaks() const { return port_.worker() == share_.tables.place().first_worker(); }
  bool any(bool own) { return sum_({own ? 1.0 : 0.0})[0] > 0; }
  void warn(const std::string& line) const;
  Checkpoints::Point point(bool last);
  bool settle();
  bool make_room();
  std::string try_to_save();
  bool insist(const std::function<std::string()>& attempt);

  WorkerPort& port_;
  NodeShare& share_;
  SharedState& state_;
  const Checkpoints::Sum sum_;
  const std::vector<PassTotals>& passes_;
  const RowsRecovered& recovered_;
  const bool& winds_up_;
  std::optional<Checkpoints::Contents> held_;
  size_t held_at_ = 0;  // passes
};

}  // namespace hemiola

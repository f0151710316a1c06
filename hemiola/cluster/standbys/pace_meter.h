// Measures how long the job's steps take under one membership. Short steps, and those of one round
// of an averaging scheme, are combined into one sample.
#pragma once

#include <cmath>
#include <deque>
#include <optional>
#include <vector>

#include "hemiola/core/step_sample.h"
#include "hemiola/core/types.h"

namespace hemiola::standbys {

// The mean of some consecutive steps.
struct Pace {
  StepWork work;
  std::vector<NodeSpeed> nodes;  // by rank
  double seconds = 0;
  uint32_t steps = 0;  // 0: it describes a step that is overdue, and `seconds` is a lower bound
};

// Whether a step has so much work that neither a hiccup nor a probe changes its time much.
bool is_long(const std::vector<NodeSpeed>& nodes);

class PaceMeter {
 public:
  void on_step(const StepSample& step, Instant now);
  void on_pause(Instant now) { latest_at_ = now; }

  // A meter for the membership that has only these ranks of the present one. If steps are long, it
  // begins with a predicted sample, so that a replacement need not wait for a measured one.
  PaceMeter for_survivors(const std::vector<size_t>& ranks) const;
  bool is_predicted() const { return is_predicted_; }  // until the first measured sample

  // The seconds of a step in the latest samples. Empty until they cover three steps or a long one.
  std::vector<double> samples() const;
  bool has_long_steps() const;
  // The current or the previous step if it is overdue, or else the fastest of the last three
  // samples, because an evaluation or a hiccup only ever makes one slower.
  std::optional<Pace> pace(Instant now) const;
  // Whether a step has just begun, so that a probe is unlikely to compete with its all-reduce.
  bool is_early_in_step(Duration tolerance, Instant now) const;

 private:
  // The time by which all nodes were late for an exact step, as after an evaluation.
  double pause_before(const StepSample& step, Duration whole);
  const Pace* usual() const;  // the shortest of the latest samples; null if there is none
  // What the current step has taken at least, if it is overdue, and otherwise 0.
  double overdue_step(Instant now) const;

  std::deque<Pace> samples_;
  bool is_predicted_ = false;
  std::optional<StepSample> latest_;
  Instant latest_at_;  // or the latest pause
  // The sample in progress, as sums. It has not begun while the steps are warming up.
  Pace open_;
  double open_steps_ = 0;  // with StepSample::fraction
  std::optional<Instant> open_since_;
  Instant last_step_ended_;
  uint32_t last_step_size_ = 0;        // in micro-batches
  double shortest_update_ = INFINITY;  // of any node
  double last_overdue_step_ = 0;       // the previous step, if it was overdue
};

}  // namespace hemiola::standbys

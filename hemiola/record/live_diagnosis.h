// Says during a run what is holding it back, by applying diagnose() to the latest part of its
// record.
//
// Advice interrupts the user, so it is given only for what costs much and lasts. A warm-up or an
// evaluation makes the others wait as a slow node does, but it passes.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "hemiola/unstable/record/diagnosis.h"

namespace hemiola::record {

class LiveDiagnosis {
 public:
  // `run` is the record so far. Returns the main finding of two periods in a row, at most once for
  // each cause and node. It costs much less than writing the record.
  std::optional<Finding> observe(RunRecord run);

 private:
  using Subject = std::pair<Bottleneck, std::optional<uint32_t>>;

  RunRecord earlier_;                // at the start of the current period
  std::optional<Subject> previous_;  // of the period before that
  std::set<Subject> reported_;
};

}  // namespace hemiola::record

// Run::compare_state(). Each worker takes the fingerprints of the program's state at some of the
// boundaries, which are the same in all workers. Their hash travels with the next comparison of the
// models, or in the first sum of the next collective operation, so nobody waits for it and no pass
// is added. Only if the hashes differ are the fingerprints exchanged, which tolerate rounding.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "hemiola/core/fingerprints.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

class StateComparison {
 public:
  std::function<Fingerprints(uint64_t steps)>
      fingerprints_of_state;  // set in all workers or in none

  void take_fingerprints(uint64_t steps);
  uint32_t hash() const { return hash_; }  // 0 if there is nothing to compare

  // The second gets the sums of what the first has appended, and removes them.
  void append_to(std::vector<double>& terms) const;
  bool take_whether_hashes_differ(std::vector<double>& sums) const;

  // Collective. Warns of each object that differs from the leader's, unless the job has done so.
  void compare(WorkerGeneration& generation);

 private:
  struct Known {
    Fingerprints fingerprints = {};
    std::vector<std::string> reported;  // objects

    auto fields() { return std::tie(fingerprints, reported); }
  };

  bool is_reported(const Fingerprint& part) const;

  Known own_;
  uint32_t hash_ = 0;
};

}  // namespace hemiola::runtime

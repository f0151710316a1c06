// Computes sums over all workers. Each sum is a numbered *round*, to which every worker contributes
// one vector, its *part*. The parts are added in order of WorkerId, so the result has the same bits
// whatever the order in which they arrive.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

class Reducer {
 public:
  explicit Reducer(uint32_t workers) : workers_(workers) {}

  struct Result {
    std::optional<std::vector<double>> sum;  // if this was the round's last part
    std::string error;                       // why the part is invalid; empty if it is not
  };
  // REQUIRES: worker < workers.
  Result add(WorkerId worker, uint32_t round, std::vector<double> values, Instant now);

  // The round that has waited longest, and the workers whose parts are missing.
  struct Waiting {
    uint32_t round = 0;
    Instant since;
    std::vector<WorkerId> missing;
  };
  std::optional<Waiting> waiting() const;

 private:
  struct Round {
    Instant since;                                          // when the first part arrived
    uint32_t have = 0;                                      // how many parts have arrived
    std::vector<std::optional<std::vector<double>>> parts;  // by worker
  };

  uint32_t workers_;
  std::map<uint32_t, Round> open_;  // rounds with some but not all parts
  std::vector<uint32_t> next_;      // by worker: the round of its next part
};

}  // namespace hemiola

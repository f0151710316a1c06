// Adds up the ReduceParts of a range of consecutive workers. The parts are added in order of
// WorkerId, so the result has the same bits whatever the order in which they arrive.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/core/types.h"

namespace hemiola {

class Reducer {
 public:
  explicit Reducer(uint32_t workers, WorkerId first = WorkerId{0})
      : first_(first), next_round_(workers) {}

  bool covers(const ReducePart& part) const;

  struct Result {
    std::optional<ReducePart> sum;  // of the whole range, if this was the round's last part
    std::string error;              // why the part is invalid; empty if it is not
  };
  // A `resent` part is ignored if it has been added before. REQUIRES: covers(part).
  Result add(ReducePart part);

  // The oldest incomplete round.
  struct Waiting {
    uint32_t round = 0;
    std::vector<WorkerId> missing;
  };
  std::optional<Waiting> waiting() const;

 private:
  struct Round {
    uint32_t workers = 0;                  // how many have contributed
    std::map<WorkerId, ReducePart> parts;  // by the first worker that each part covers
  };

  WorkerId first_;
  std::vector<uint32_t> next_round_;  // by worker, from first_ on: the round of its next part
  std::map<uint32_t, Round> open_;    // rounds with some but not all parts
};

}  // namespace hemiola

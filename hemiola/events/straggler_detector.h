// Detects a straggler under any scheme, as the node that waits clearly less than the others.
// Waiting that is equal on all nodes is the cost of the scheme.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "hemiola/core/types.h"

namespace hemiola {

class StragglerDetector {
 public:
  // For each node, the total waiting time so far, averaged over the node's workers.
  using Waited = std::map<NodeId, Duration>;

  // Call this a few times a second. The message names the same node at most once a minute.
  std::optional<std::string> observe(const Waited& waited, Instant now);

 private:
  struct Sample {
    Instant at;
    Waited waited;
  };
  // At least half of all nodes must have waited longer than the straggler, each by `tolerated` / 2
  // and on average by `tolerated`, as fractions of the last `span`.
  std::optional<std::string> find_straggler(Duration span, double tolerated);

  // Oldest first. All samples have the same set of nodes.
  std::deque<Sample> samples_;
  std::map<NodeId, Instant> last_reported_;
};

}  // namespace hemiola

// Detects a straggler: a node that holds up the others.
//
// It works under any synchronisation scheme, because it looks only at waiting times. The straggler
// is the node whose workers spend the least time waiting for other nodes, provided that at least
// half of all nodes wait longer by a margin (see find_straggler()). Waiting that is equal on all
// nodes is the cost of the scheme, and is not attributed to any node.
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

  // Call this a few times a second. It returns a message for the user if there is a straggler, but
  // names the same node at most once a minute.
  std::optional<std::string> observe(const Waited& waited, Instant now);

 private:
  struct Sample {
    Instant at;
    Waited waited;
  };
  // Examines the last `span` of time. A node is a straggler only if at least half of all nodes have
  // waited longer than it: each by at least `tolerated` / 2, and on average by at least
  // `tolerated`, as fractions of that time.
  std::optional<std::string> find_straggler(Duration span, double tolerated);

  // Oldest first. All samples have the same set of nodes.
  std::deque<Sample> samples_;
  std::map<NodeId, Instant> last_reported_;
};

}  // namespace hemiola

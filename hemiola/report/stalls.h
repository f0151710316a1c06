// Finds the node that holds the others up, under any scheme: they wait, and it does not. What all
// nodes wait alike is the price of the scheme, and is nobody's fault.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "hemiola/core/types.h"

namespace hemiola {

class Stalls {
 public:
  // How long a worker of each node has waited so far.
  using Waited = std::map<NodeId, Duration>;

  // Call it a few times a second. Returns a line for people; for one node at most once a minute.
  std::optional<std::string> look(const Waited& waited, Instant now);

 private:
  struct Look {
    Instant at;
    Waited waited;
  };
  std::optional<std::string> judge(Duration span, double bearable);

  std::deque<Look> looks_;  // of the same nodes, the oldest first
  std::map<NodeId, Instant> named_;
};

}  // namespace hemiola

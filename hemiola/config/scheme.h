// The setting sync.scheme, which says how workers synchronise. There are two families of schemes.
// In one, workers read and update single rows of shared tables (parameter matrices). Such a scheme
// may bound the *staleness* of a row, which is the number of recent training steps whose updates it
// may lack when it is read. In the other family, each worker or node has a replica of the whole
// model, and the replicas are averaged.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "hemiola/average/replicas/rule.h"
#include "hemiola/table/options/staleness.h"

namespace hemiola {

struct Scheme {
  // The scheme "shared": there is one node, whose workers update the same rows in its memory.
  bool shared = false;
  StalenessRule staleness;  // the bound on the staleness of a row, if there is one
  // Which replicas are averaged, and when. Empty if the scheme uses tables.
  std::optional<AverageRule> average;
  // The scheme "rotate": a table's rows are divided into groups, each group moves to the node that
  // will update it next, and there is no staleness bound.
  bool rotate = false;

  std::string name() const;  // the value of the setting, as parse_scheme() reads it
};

// Throws Error, which lists the schemes, if `text` is none of them.
Scheme parse_scheme(std::string_view text);

}  // namespace hemiola

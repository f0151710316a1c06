// The setting sync.scheme, which says how workers synchronise. There are two families: in one,
// workers read and update single rows of shared tables (parameter matrices), within a staleness
// bound. In the other, each worker has a replica of the whole model, and the replicas are averaged.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "hemiola/average/replicas/rule.h"
#include "hemiola/table/options/staleness.h"

namespace hemiola {

struct Scheme {
  bool shared = false;                 // one node, whose workers update the same rows directly
  StalenessRule staleness;             // how old a row may be when it is read
  std::optional<AverageRule> average;  // empty if the scheme uses tables
  bool rotate = false;                 // no staleness bound; partitions of rows move between nodes

  std::string name() const;
};

// Throws Error, which lists the schemes, if `text` is none of them.
Scheme parse_scheme(std::string_view text);

}  // namespace hemiola

// sync.scheme: how workers synchronise, by rows in tables or by averaging whole models.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "hemiola/average/replicas/rule.h"
#include "hemiola/table/rows/staleness.h"

namespace hemiola {

struct Scheme {
  bool shared = false;                 // one node, whose workers update the same rows directly
  StalenessRule staleness;             // of tables
  std::optional<AverageRule> average;  // empty: the scheme uses tables
  bool rotate = false;                 // async, with the placement of that name

  std::string name() const;
};

// Throws Error with a list of the schemes.
Scheme parse_scheme(std::string_view text);

}  // namespace hemiola

// The setting sync.scheme. A scheme either shares tables or averages replicas.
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
  StalenessRule staleness;
  // Empty if the scheme uses tables.
  std::optional<AverageRule> average;
  // The scheme "rotate", which has no staleness bound.
  bool rotate = false;
  // The program must take exact steps, which ignore the other fields.
  bool exact = false;

  std::string name() const;  // the value of the setting, as parse_scheme() reads it
};

// Throws Error, which lists the schemes, if `text` is none of them.
Scheme parse_scheme(std::string_view text);

}  // namespace hemiola

// The rules for drawing random keys, such as negative samples, from a distributed table. A table is
// a matrix of parameters, and a key is the number of one of its rows.
//
// Randomly drawn rows are mostly on other nodes, and fetching each one would dominate training. The
// rules trade fidelity to the distribution for less communication:
//
//   rule          how it draws                                 what it preserves
//   independent   every draw is independent                    conforming: everything
//   pool(U, G)    G draws are fetched ahead and used U         bounded: the marginals; a draw
//                 times, each time in a new order              is used at most U times
//   postponed     announced draws whose rows have not          long-term: all draws are used,
//                 arrived are used last                        but in another order
//   local         only from the rows on this node              none: exact among local rows
//
// A draw is *announced* when the worker says ahead of time that it will need it, so that its row
// can be prefetched. The first word in the last column is the rule's level of conformity to the
// distribution. `conforming` draws are independent and follow it exactly. `bounded` draws each
// follow it, but are dependent within each run of U * G draws. `long-term` draws match it only in
// their frequencies over a long time. Under `none` they follow it only as restricted to this node's
// rows. The levels are defined by Renz-Wieland et al., "NuPS", SIGMOD 2022.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/distribution.h"

namespace hemiola {

struct SamplingRule {
  enum class Kind : uint8_t { independent, pool, postponed, local };

  Kind kind = Kind::independent;
  uint32_t reuse = 16;   // U of pool(U, G)
  uint32_t group = 250;  // G of pool(U, G)

  std::string name() const;            // as parse_sampling reads it
  std::string_view preserves() const;  // "conforming", "bounded", "long-term", "none"
};

// Reads "independent", "pool", "pool(U, G)", "postponed", "local"; throws Error.
SamplingRule parse_sampling(std::string_view text);

// The distributions from which a job draws keys, and the rule by which it draws them. Distributions
// are immutable: all workers share them.
struct Sampling {
  // A *sampler*, which is a named distribution over keys of one table.
  struct Source {
    std::string name;
    TableId table;
    std::shared_ptr<const Distribution> distribution;
  };

  Sampling() = default;
  // Makes a Source from each description in `samplers`. Throws Error if one is invalid.
  Sampling(const std::vector<SamplerSpec>& samplers, SamplingRule rule, uint64_t seed);

  std::vector<Source> sources;
  SamplingRule rule;
  uint64_t seed = 1;
};

}  // namespace hemiola

// The averaging schemes as the setting `sync.scheme` names them, with their parameters. Under these
// schemes the workers train their own copies of the model and average them.
//
// A scheme determines who averages with whom, when, and who waits for whom. Each is implemented by
// a Strategy in average/schemes or average/groups.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct AverageRule {
  enum class Kind : uint8_t {
    allreduce,  // the exact mean of all workers, after every step
    local,      // the same after every `every` steps; for every = 0 see merges()
    outer,      // the same, then an outer optimiser steps along the mean change
    diloco,     // like outer, but nobody waits for a slow worker or for the exchange
    groups,     // groups of `members` take their mean when `enough` of them are ready; groups
                // average with each other asynchronously (Yan and Shao 2015)
    gossip,     // two workers average when a step ends (AD-PSGD, Lian et al. 2018)
    pushsum,    // fractions of the values and of a weight travel along a directed graph (SGP,
                // Assran et al. 2019)
    consensus,  // the weighted mean of all neighbours (D-PSGD, Lian et al. 2017)
    backup,     // the same among the neighbours that are ready in time (cb-DyBW, Xiong et al. 2021)
  };

  Kind kind = Kind::allreduce;
  uint32_t every = 1;    // local, outer, diloco, gossip: steps between two averages
  uint32_t members = 4;  // groups: the size of a group
  uint32_t enough = 4;   // groups: how many members must be ready
  uint32_t late = 4;     // pushsum: how many steps a message may be behind

  // The scheme `merge`: nodes combine their changes several times per epoch (schemes/merging.h).
  bool merges() const { return kind == Kind::local && every == 0; }

  // Whether each round gives all replicas the same values, apart from steps that were made since.
  bool keeps_replicas_alike() const {
    return kind == Kind::allreduce || kind == Kind::local || has_outer_optimizer();
  }
  // Such an optimiser has momentum, which must survive a change of the set of nodes.
  bool has_outer_optimizer() const { return kind == Kind::outer || kind == Kind::diloco; }

  std::string name() const;  // "allreduce", "local(8)", "groups(4, 3)", ...
  friend bool operator==(const AverageRule&, const AverageRule&) = default;
};

// Whether the text names an averaging scheme, ignoring its arguments. The other schemes, such as
// bsp and ssp, are those of the parameter server.
bool names_average(std::string_view scheme);

// Throws Error that lists the schemes and says what is wrong.
AverageRule parse_average(std::string_view text);

}  // namespace hemiola

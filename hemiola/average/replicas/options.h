// Settings of a run under averaging; the same on all nodes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/delay.h"
#include "hemiola/average/replicas/rule.h"
#include "hemiola/codec/codec.h"
#include "hemiola/core/merge_plan.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// Deliberate defects: the tests of invariants switch one on and must then fail.
enum class AverageSabotage : uint8_t {
  none,
  pull_only,       // gossip: only the asker takes the mean; the other worker stays as it was
  hold_and_wait,   // gossip: a worker that waits for an answer does not answer others
  fastest_only,    // backup: each worker mixes with the neighbour that was first
  restarted_mass,  // pushsum: the mass is 1 again after every step
  lost_shares,     // pushsum: some messages are thrown away
  bare_quotient,   // pushsum: a worker's model is its values / mass, however small its mass
  answers_twice,   // gossip: an answer that arrives twice is added twice
  model_to_all,    // groups: a group's mean overwrites the values of late members too
};

struct AverageOptions {
  AverageRule rule;
  // A graph: "ring", "random(4)", ...; empty: the one that suits the rule.
  std::string topology;
  std::vector<Edge> edges;  // of topology file(PATH): what parse_edges found there
  uint64_t seed = 1;

  CodecRule codec;

  // outer: learning rate and momentum of the outer optimiser (Nesterov's).
  double outer_rate = 0.7;
  double outer_momentum = 0.9;

  // groups: rounds between two trades of a group with others (0: never), and between two reports of
  // its workers' speeds, by which workers are regrouped (0: groups stay as they are).
  uint32_t group_trade_every = 1;
  uint32_t group_regroup_every = 16;
  // groups: once a member has waited this long, two ready members are enough for a round. 0: no
  // limit; then no result depends on a clock.
  double group_patience_seconds = 0;

  // How much a step counts if others changed the worker's values during it.
  DelayRule delay;

  // A worker that missed rounds takes larger steps, so that slow workers' data weigh as much as
  // others'. The factor multiplies the learning rate, so it is at most `correction_most`.
  bool correct_participation = false;
  double correction_most = 4;

  // A worker at rest counts in an exact mean. Else the last of n workers ends the epoch with steps
  // that count n times as much: a net loses by that, rare rows gain.
  bool rest_counts = false;

  // local without a number, see schemes/merging.h.
  MergePlan merge;
  uint32_t merge_rounds = 1;  // in a pass
  uint64_t merge_after = 1;   // a node's examples between two rounds

  AverageSabotage sabotage = AverageSabotage::none;
};

// [sync] and [train] of a job; the rule, the codec and the seed are declared with it.
void declare(Settings& s, AverageOptions& o);

}  // namespace hemiola

#include "hemiola/average/replicas/options.h"

namespace hemiola {

void declare(Settings& s, AverageOptions& o) {
  s.add("sync.topology", o.topology,
        "which workers average with each other: ring, torus, exponential, random(D), "
        "complete, star, tree, expander(D), file(PATH)")
      .automatic()
      .only("sync.scheme=gossip|consensus|backup_workers");
  s.add("sync.outer_rate", o.outer_rate, "learning rate of the outer optimiser; 1 under diloco")
      .from(0, 10)
      .only("sync.scheme=outer|diloco");
  s.add("sync.outer_momentum", o.outer_momentum,
        "momentum of the outer optimiser; 0.5 under diloco")
      .from(0, 0.9999)
      .only("sync.scheme=outer|diloco");
  s.add("sync.weights", o.equal_weights, {{"examples", false}, {"equal", true}},
        "weight of a worker's change in a round; equal is for data that differ between nodes")
      .only("sync.scheme=diloco");
  s.add("sync.warm_start", o.warm_start,
        "fraction of the planned steps that are exact steps, before local steps begin")
      .from(0, 1)
      .only("sync.scheme=diloco");
  s.add("sync.warm_start_limit", o.warm_start_limit, "maximum number of steps in the warm start")
      .from(0)
      .only("sync.scheme=diloco");
  s.add("sync.trade_every", o.group_trade_every,
        "rounds of a group between two exchanges with another group; 0: never")
      .from(0, 1e6)
      .only("sync.scheme=groups");
  s.add("sync.regroup_every", o.group_regroup_every,
        "rounds between two checks whether to regroup the workers by speed; 0: never")
      .from(0, 1e6)
      .only("sync.scheme=groups");
  s.add("sync.participation", o.correct_participation, {{"plain", false}, {"corrected", true}},
        "corrected: steps of workers that missed rounds weigh more")
      .only("sync.scheme=consensus|backup_workers");
  s.add("train.delay", o.delay, parse_delay,
        "weight of a step from stale values: fixed, adaptive (expected delay / delay, at most 1), "
        "drop(R) (0 beyond R)")
      .only("sync.scheme=gossip|groups");
}

void use_diloco_defaults(AverageOptions& o, const std::function<bool(std::string_view)>& is_given) {
  if (!is_given("sync.compress")) o.codec = "quantise(4)";
  if (!is_given("sync.outer_rate")) o.outer_rate = 1;
  if (!is_given("sync.outer_momentum")) o.outer_momentum = 0.5;
}

}  // namespace hemiola

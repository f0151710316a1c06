#include "tests/swarm/swarm_trial.h"

#include <algorithm>
#include <iterator>

#include "hemiola/core/random.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "job/job_text.h"

namespace hemiola::swarm {
namespace {

constexpr const char* kTableSchemes[] = {"bsp", "bsp strict", "ssp(2)", "essp(2)", "async"};
constexpr const char* kPlacements[] = {"static", "relocate", "replicate",
                                       "nups",   "nups(4)",  "intent"};
constexpr const char* kAveragingSchemes[] = {"allreduce",    "merge",         "outer(3)",
                                             "groups(2, 2)", "gossip",        "local(3)",
                                             "consensus",    "backup_workers"};
constexpr const char* kTopologies[] = {"ring", "torus", "complete", "star", "tree"};
constexpr const char* kRowCodecs[] = {"bf16", "quantise(8)", "quantise(4)"};
constexpr const char* kCodecs[] = {"bf16", "quantise(4)", "topk(0.2)"};

void draw_table_scheme(Trial& trial, Random& random) {
  const auto pick = [&](const auto& list) { return list[random.below(std::size(list))]; };
  trial.scheme = pick(kTableSchemes);
  const bool strict = trial.scheme == "bsp strict";
  if (!strict) trial.placement = pick(kPlacements);
  if (!strict && random.chance(0.2)) trial.compress = pick(kRowCodecs);
}

void draw_scheme(Trial& trial, Random& random) {
  const auto pick = [&](const auto& list) { return list[random.below(std::size(list))]; };
  if (random.chance(0.5)) {
    draw_table_scheme(trial, random);
    trial.copies = static_cast<uint32_t>(1 + random.below(2));
    return;
  }
  trial.scheme = pick(kAveragingSchemes);
  // "diloco" shares the draws of "outer", so that recorded seeds keep their other choices.
  if (trial.scheme == "outer(3)" && trial.seed % 2 == 1) trial.scheme = "diloco(3)";
  const bool uses_topology = trial.scheme == "gossip" || trial.scheme == "consensus";
  if (uses_topology && random.chance(0.5)) trial.topology = pick(kTopologies);
  const bool groups = trial.scheme == "groups(2, 2)";
  // These numbers are unused. They are drawn so that recorded seeds keep their other choices.
  const bool draws_unused = groups || trial.scheme == "gossip" || trial.scheme == "backup_workers";
  if (draws_unused && random.chance(0.4)) random.below(4);
  // A draw for "local(3)" would change the faults of recorded seeds.
  const bool can_compress = !groups && trial.scheme != "local(3)";
  if (can_compress && random.chance(0.2)) trial.compress = pick(kCodecs);
  if (trial.scheme == "merge") trial.compress = "none";
}

// Uses its own random numbers, so that everything else stays the same for a seed.
void draw_leave_requests(Trial& trial) {
  Random random(mix(trial.seed, 0x6c65617665));
  const uint64_t requests = random.chance(0.4) ? random.below(4) : 0;
  for (uint64_t i = 0; i < requests; ++i) {
    const NodeId node{static_cast<uint32_t>(random.below(trial.nodes))};
    trial.faults.push_back(sim::leave(Instant{seconds(random.uniform(0, 12)).ns}, node));
  }
}

void draw_total_failure_and_store_loss(Trial& trial) {
  Random random(mix(trial.seed, 0x776f727374));
  if (random.chance(0.1)) trial.all_fail_at = Instant{seconds(random.uniform(0, 8)).ns};
  if (random.chance(0.1)) {
    trial.faults.push_back(sim::store_data_loss(Instant{seconds(random.uniform(0, 12)).ns}));
  }
}

void draw_throws(Trial& trial) {
  Random random(mix(trial.seed, 0x7468726f77));
  if (!random.chance(0.1)) return;
  trial.throwing_node = static_cast<uint32_t>(random.below(trial.nodes));
  trial.throwing_step = 1 + random.below(40);
}

void draw_partition(Trial& trial) {
  Random random(mix(trial.seed, 0x7061727469));
  if (!random.chance(0.4)) return;
  const Instant at{seconds(random.uniform(0, 10)).ns};
  const Duration span = seconds(random.uniform(1, 15));
  trial.partition = sim::random_partition(random, trial.nodes + trial.joining_nodes, at, span);
}

void draw_rotation(Trial& trial) {
  if (trial.model == "mf" && Random(mix(trial.seed, 0x6c656e64)).chance(0.2)) trial.rotate();
}

void draw_storage(Trial& trial) {
  Random random(mix(trial.seed, 0x6361636865));
  trial.tiny_cache = random.chance(0.3);
  trial.sparse = random.chance(0.5);
}

void draw_faults(Trial& trial, Random& random) {
  sim::RandomFaultOptions o;
  o.nodes = trial.nodes;
  o.horizon = seconds(random.uniform(3, 15));
  o.longest = random.chance(0.5) ? milliseconds(300) : seconds(6);
  // A large job gets as many faults as one of eight nodes.
  o.faults_per_node = random.uniform(0.5, 2) * std::min(1.0, 8.0 / trial.nodes);
  o.drops = random.chance(0.5);
  o.cuts = random.chance(0.5);
  o.clogs = random.chance(0.5);
  o.freezes = random.chance(0.5);
  o.slows = random.chance(0.5);
  o.half_opens = random.chance(0.5);
  o.kills = std::min(static_cast<uint32_t>(random.below(4)), trial.nodes);
  o.store_outages = static_cast<uint32_t>(random.below(3) / 2);
  trial.faults = sim::random_faults(trial.seed, o);
  trial.joining_nodes = static_cast<uint32_t>(random.below(6) / 2);
  for (uint32_t n = 0; n < trial.joining_nodes; ++n) {
    const NodeId joining_node{trial.nodes + n};
    trial.faults.push_back(sim::restart(Instant{seconds(random.uniform(0, 12)).ns}, joining_node));
  }
  if (random.chance(0.5)) trial.faults_during_changes = static_cast<uint32_t>(random.below(6));
  trial.restart_delay = milliseconds(static_cast<int64_t>(200 + random.below(2000)));
}

}  // namespace

void Trial::remove_faults() {
  faults.clear();
  partition.reset();
  faults_during_changes = 0;
  kills_during_migration = 0;
  all_fail_at.reset();
  machine_fails_at.reset();
  throwing_step = 0;
}

void Trial::use_copying_level() {
  if (placement == "rotate") return;
  copying = true;
  if (!is_counting()) model = "regression";
}

void Trial::rotate() {
  model = "mf";
  copying = false;
  if (averages() || scheme == "bsp strict") scheme = "async", copies = 2;
  placement = "rotate";
  topology.clear();
  compress = "none";
}

bool Trial::averages() const { return !std::ranges::contains(kTableSchemes, scheme); }

void draw_api_level(Trial& trial) {
  Random random(mix(trial.seed, 0x6c6576656c));
  if (random.chance(trial.is_counting() ? 0.5 : 0.25)) trial.use_copying_level();
}

Trial counting_trial(uint64_t seed, uint32_t nodes) {
  Random random(mix(seed, 0x636f756e74));
  Trial trial;
  trial.seed = seed;
  trial.model = "counts";
  trial.nodes = static_cast<uint32_t>(2 + random.below(4));
  if (nodes > 0) trial.nodes = nodes;
  trial.workers = static_cast<uint32_t>(1 + random.below(2));
  draw_table_scheme(trial, random);
  trial.compress = "none";  // compression would not preserve the exact counts
  trial.copies = 2;
  sim::RandomFaultOptions o;
  o.nodes = trial.nodes;
  o.horizon = seconds(6);
  o.longest = milliseconds(300);
  o.drops = o.cuts = o.freezes = o.slows = false;
  o.kills = std::min(static_cast<uint32_t>(1 + random.below(4)), trial.nodes);
  trial.faults = sim::random_faults(trial.seed, o);
  trial.restart_delay = milliseconds(static_cast<int64_t>(20 + random.below(2000)));
  draw_leave_requests(trial);
  draw_storage(trial);
  return trial;
}

Trial partition_trial(uint64_t seed, uint32_t nodes) {
  Random random(mix(seed, 0x73706c6974));
  Trial trial = counting_trial(seed);
  trial.remove_faults();
  trial.nodes = static_cast<uint32_t>(3 + random.below(4));
  if (nodes > 0) trial.nodes = nodes;
  const Instant at{seconds(random.uniform(0.01, 0.5)).ns};
  trial.partition = sim::random_partition(random, trial.nodes, at, seconds(random.uniform(1, 20)));
  return trial;
}

Trial machine_trial(uint64_t seed) {
  Random random(mix(seed, 0x686f7374));
  Trial trial = counting_trial(seed);
  draw_api_level(trial);
  trial.remove_faults();
  trial.epochs = 6;
  trial.machines = {0, 0};
  const uint64_t nodes = 3 + random.below(5);
  for (uint64_t next = 1; trial.machines.size() < nodes; next = random.below(3)) {
    trial.machines.push_back(next);
    std::swap(trial.machines.back(), trial.machines[random.below(trial.machines.size())]);
  }
  trial.joining_nodes = static_cast<uint32_t>(random.below(nodes - 1));
  trial.nodes = static_cast<uint32_t>(nodes) - trial.joining_nodes;
  for (NodeId n{trial.nodes}; n.value < nodes; ++n.value)
    trial.faults.push_back(sim::restart(Instant{seconds(random.uniform(0.01, 0.2)).ns}, n));
  trial.machine_fails_at = Instant{seconds(random.uniform(0.2, 1)).ns};
  if (random.chance(0.6)) trial.machine_fails_within = milliseconds(1 << random.below(10));
  return trial;
}

Trial random_trial(uint64_t seed, uint32_t nodes) {
  if (seed % 5 == 0) {
    Trial trial = counting_trial(seed, nodes);
    draw_api_level(trial);
    return trial;
  }
  Random random(mix(seed, 0x747269616c));
  Trial trial;
  trial.seed = seed;
  trial.model = random.chance(0.5) ? "mf" : "linear";
  trial.nodes = static_cast<uint32_t>(2 + random.below(4));
  if (nodes > 0) trial.nodes = nodes;
  trial.workers = static_cast<uint32_t>(1 + random.below(2));
  draw_scheme(trial, random);
  draw_faults(trial, random);
  draw_leave_requests(trial);
  draw_storage(trial);
  draw_total_failure_and_store_loss(trial);
  draw_throws(trial);
  draw_rotation(trial);
  draw_partition(trial);
  draw_api_level(trial);
  return trial;
}

std::string to_string(const Trial& t) {
  std::string text = t.model + (t.copying ? " by copying" : "") + " under " + t.scheme;
  if (!t.averages()) text += ", " + t.placement + ", copies " + std::to_string(t.copies);
  if (!t.averages() && t.has_large_tables()) text += ", large tables";
  if (!t.averages() && t.copying && t.sparse) text += ", sparse";
  if (!t.averages() && t.tiny_cache) text += ", tiny cache";
  if (t.large_job_heartbeats) text += ", heartbeats of a large job";
  if (!t.topology.empty()) text += ", " + t.topology;
  if (t.compress != "none") text += ", " + t.compress;
  text += ", " + std::to_string(t.nodes) + "+" + std::to_string(t.joining_nodes) + " nodes x " +
          std::to_string(t.workers);
  for (const auto& fault : t.faults) text += "\n  " + sim::to_string(fault);
  if (t.partition) {
    text += "\n  " + sim::to_string(*t.partition) + ":";
    for (const auto& fault : t.partition->faults()) text += "\n    " + sim::to_string(fault);
  }
  if (t.throwing_step > 0) {
    text += "\n  workers of node " + std::to_string(t.throwing_node) + " throw at step " +
            std::to_string(t.throwing_step);
  }
  if (t.machine_fails_at) {
    text += "\n  machine 0 fails at " + std::to_string(t.machine_fails_at->ns) + " ns; machines:";
    for (const uint64_t machine : t.machines) text += " " + std::to_string(machine);
  }
  if (t.all_fail_at) text += "\n  all nodes fail at " + std::to_string(t.all_fail_at->ns) + " ns";
  if (t.faults_during_changes > 0)
    text +=
        "\n  and " + std::to_string(t.faults_during_changes) + " faults during membership changes";
  return text;
}

Job job_of(const Trial& trial) {
  JobText text;
  const auto set = [&](const std::string& s) { text.set(s); };
  if (trial.model == "mf") {
    for (const char* s : {"data.examples=800", "data.users=30", "data.items=20", "data.rank=2",
                          "data.noise=0.1", "model.dim=2", "train.batch_size=16"}) {
      set(s);
    }
    set("train.learning_rate=0.15");
    // With 64 nodes, the settings above make the model diverge even without faults.
    if (trial.has_many_nodes() && trial.averages()) {
      set("train.learning_rate=0.05");  // n workers use sqrt(n) times this rate
    } else if (trial.has_many_nodes()) {
      // The concurrent batches of all workers add up in only 50 rows, above all in those of popular
      // items.
      set("train.batch_size=2");
      set("data.skew=0");
    }
  } else if (trial.model == "linear") {
    for (const char* s : {"model.kind=linear", "data.generator=sparse", "data.features=60",
                          "data.nonzeros=5", "data.noise=0", "data.signal=3"}) {
      set(s);
    }
    // There are so few features that all nodes update mostly the same weights in every step.
    // Without a bound on staleness these updates add up until training diverges, so under "async"
    // the data form a single block, and only one worker trains.
    const bool bounded = trial.scheme != "async";
    for (const char* s : {bounded ? "data.examples=7000" : "data.examples=800",
                          bounded ? "train.batch_size=100" : "train.batch_size=16",
                          bounded ? "train.learning_rate=0.15" : "train.learning_rate=1"}) {
      set(s);
    }
  }
  if (trial.scale() > 1 && !text.last("data.examples").empty()) {
    set("data.examples=" + std::to_string(trial.scale() * std::stoul(text.last("data.examples"))));
  }
  set("train.epochs=" + std::to_string(trial.epochs));
  set("train.save=false");
  set("cluster.nodes=" + std::to_string(trial.nodes));
  set("cluster.max_nodes=" + std::to_string(trial.nodes + trial.joining_nodes));
  set("cluster.workers=" + std::to_string(trial.workers));
  set("sync.scheme=" + trial.scheme);
  set("sync.compress=" + trial.compress);
  if (trial.averages()) {
    if (!trial.topology.empty()) set("sync.topology=" + trial.topology);
    // With the default momentum such a short training oscillates even without faults.
    if (trial.scheme.starts_with("outer")) set("sync.outer_momentum=0.4");
  } else {
    set("sync.placement=" + trial.placement);
    set("sync.copies=" + std::to_string(trial.copies));
    if (trial.tiny_cache) set("sync.cache_mb=0");
  }
  return make_job(text);
}

}  // namespace hemiola::swarm

// Draws the faults of a sweep from its seed.
#pragma once

#include <algorithm>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/sim/faults.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

// For example "lost links" or "freezes".
inline const char* plural_of(Fault::Kind kind) {
  static constexpr const char* kNames[] = {
      "lost links",    "one-way cuts",     "clogged links",      "freezes",       "thaws",
      "slow nodes",    "killed nodes",     "restarts",           "store outages", "half-open links",
      "leaving nodes", "lost memberships", "cuts from the store"};
  return kNames[static_cast<size_t>(kind)];
}

struct RandomFaultOptions {
  uint32_t nodes = 0;
  // Faults begin by this time. Only restarts and the clogs of a burst (see below) may begin later.
  Duration horizon = seconds(1);
  Duration longest = milliseconds(50);  // no fault lasts longer
  double faults_per_node = 2;           // on average
  bool drops = true;
  bool cuts = true;
  bool clogs = true;
  bool freezes = true;
  bool slows = true;
  bool half_opens = false;
  // A node is killed a second time only if all have been hit and `restart_delay` is set.
  uint32_t kills = 0;
  // A killed node restarts after this time plus a random delay of up to `longest`; 0: never.
  Duration restart_delay{};
  uint32_t store_outages = 0;  // how many times, each for up to `longest`
};

struct FaultRandomizer {
  Random random;
  const RandomFaultOptions& options;

  Duration span(Duration limit) {
    return Duration{1 + static_cast<int64_t>(random.below(static_cast<uint64_t>(limit.ns)))};
  }
  Instant moment() { return Instant{span(options.horizon).ns}; }
  NodeId node() { return NodeId{static_cast<uint32_t>(random.below(options.nodes))}; }
  NodeId other_than(NodeId node) {
    const auto step = static_cast<uint32_t>(1 + random.below(options.nodes - 1));
    return NodeId{(node.value + step) % options.nodes};
  }
};

inline Fault draw_fault(FaultRandomizer& draw, Fault::Kind kind) {
  const NodeId node = draw.node();
  const NodeId peer = draw.options.nodes > 1 ? draw.other_than(node) : node;
  Fault fault{kind, draw.moment(), node, peer, draw.span(draw.options.longest)};
  if (!involves_two_nodes(kind)) fault.b = node;
  if (kind == Fault::Kind::clog) fault.extra = draw.span(draw.options.longest);
  if (kind == Fault::Kind::slow) fault.factor = draw.random.uniform(2, 20);
  return fault;
}

inline void add_clog_burst(FaultRandomizer& draw, std::vector<Fault>& faults) {
  const Instant start = draw.moment();
  for (uint32_t node = 0; node < draw.options.nodes; ++node) {
    if (draw.random.chance(0.5)) continue;
    const Instant at = start + draw.span(draw.options.longest);
    const Duration span = draw.span(draw.options.longest);
    for (uint32_t peer = 0; peer < draw.options.nodes; ++peer) {
      if (peer == node) continue;
      faults.push_back(clog(at, NodeId{node}, NodeId{peer}, span, draw.options.longest));
    }
  }
}

// Returns a schedule in order of time. It may contain a burst, which clogs the links of some nodes
// one after another and frees them in a different order (FoundationDB's "swizzling").
inline std::vector<Fault> random_faults(uint64_t seed, const RandomFaultOptions& options) {
  HEMIOLA_CHECK(options.nodes > 0 && options.horizon.ns > 0 && options.longest.ns > 0);
  FaultRandomizer draw{Random(mix(seed, 0x7377697a7aULL)), options};
  const bool has_links = options.nodes > 1;
  std::vector<Fault::Kind> kinds;
  if (options.drops && has_links) kinds.push_back(Fault::Kind::drop_link);
  if (options.cuts && has_links) kinds.push_back(Fault::Kind::cut_one_way);
  if (options.clogs && has_links) kinds.push_back(Fault::Kind::clog);
  if (options.freezes) kinds.push_back(Fault::Kind::freeze);
  if (options.slows) kinds.push_back(Fault::Kind::slow);
  if (options.half_opens && has_links) kinds.push_back(Fault::Kind::half_open);

  std::vector<Fault> faults;
  const auto limit = static_cast<uint64_t>(2 * options.faults_per_node * options.nodes);
  for (uint64_t left = kinds.empty() ? 0 : draw.random.below(limit + 1); left > 0; --left) {
    faults.push_back(draw_fault(draw, kinds[draw.random.below(kinds.size())]));
  }
  if (options.clogs && has_links && draw.random.chance(0.5)) add_clog_burst(draw, faults);

  std::vector<uint32_t> victims(options.nodes);
  for (uint32_t i = 0; i < options.nodes; ++i) victims[i] = i;
  shuffle(victims, draw.random);
  const bool restarts_victims = options.restart_delay > Duration{};
  const uint32_t kills = restarts_victims ? options.kills : std::min(options.kills, options.nodes);
  for (uint32_t i = 0; i < kills; ++i) {
    const NodeId victim{victims[i % options.nodes]};
    const Instant at = draw.moment();
    faults.push_back(kill(at, victim));
    if (!restarts_victims) continue;
    faults.push_back(restart(at + options.restart_delay + draw.span(options.longest), victim));
  }
  for (uint32_t i = 0; i < options.store_outages; ++i) {
    // Compilers differ in the order in which they evaluate arguments.
    const Duration span = draw.span(options.longest);
    faults.push_back(store_outage(draw.moment(), span));
  }
  std::stable_sort(faults.begin(), faults.end(),
                   [](const Fault& x, const Fault& y) { return x.at < y.at; });
  return faults;
}

}  // namespace hemiola::sim

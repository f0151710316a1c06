#include "hemiola/sim/faults.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {
namespace {

bool involves_two_nodes(Fault::Kind kind) {
  return kind <= Fault::Kind::clog || kind == Fault::Kind::half_open;
}

}  // namespace

Fault drop_link(Instant at, NodeId a, NodeId b, Duration span) {
  return {Fault::Kind::drop_link, at, a, b, span};
}
Fault cut_one_way(Instant at, NodeId from, NodeId to, Duration span) {
  return {Fault::Kind::cut_one_way, at, from, to, span};
}
Fault clog(Instant at, NodeId from, NodeId to, Duration span, Duration extra) {
  return {Fault::Kind::clog, at, from, to, span, extra};
}
Fault freeze(Instant at, NodeId node, Duration span) {
  return {Fault::Kind::freeze, at, node, node, span};
}
Fault thaw(Instant at, NodeId node) { return {Fault::Kind::thaw, at, node, node}; }
Fault slow(Instant at, NodeId node, Duration span, double factor) {
  return {Fault::Kind::slow, at, node, node, span, {}, factor};
}
Fault kill(Instant at, NodeId node) { return {Fault::Kind::kill, at, node, node}; }
Fault restart(Instant at, NodeId node) { return {Fault::Kind::restart, at, node, node}; }
Fault store_outage(Instant at, Duration span, Duration unnoticed) {
  return {Fault::Kind::store_outage, at, NodeId{0}, NodeId{0}, span, unnoticed};
}

Fault cut_from_store(Instant at, NodeId node, Duration span) {
  return {Fault::Kind::cut_from_store, at, node, node, span};
}

Fault store_data_loss(Instant at) {
  return {Fault::Kind::store_data_loss, at, NodeId{0}, NodeId{0}};
}

Fault leave(Instant at, NodeId node, LeaveAsked request) {
  return {.kind = Fault::Kind::leave, .at = at, .a = node, .b = node, .request = request};
}

const char* plural_of(Fault::Kind kind) {
  static constexpr const char* kNames[] = {
      "lost links",    "one-way cuts",     "clogged links",      "freezes",       "thaws",
      "slow nodes",    "killed nodes",     "restarts",           "store outages", "half-open links",
      "leaving nodes", "lost memberships", "cuts from the store"};
  return kNames[static_cast<size_t>(kind)];
}

Fault half_open(Instant at, NodeId a, NodeId b, Duration span) {
  return {Fault::Kind::half_open, at, a, b, span};
}

std::string to_string(const Fault& fault) {
  static constexpr const char* kNames[] = {"drop link",     "cut",       "clog",  "freeze",
                                           "thaw",          "slow",      "kill",  "restart",
                                           "store outage",  "half open", "leave", "store data loss",
                                           "cut from store"};
  const auto kind = static_cast<size_t>(fault.kind);
  const bool is_link_fault = involves_two_nodes(fault.kind);
  const bool is_store_fault =
      fault.kind == Fault::Kind::store_outage || fault.kind == Fault::Kind::store_data_loss;
  std::string text = kNames[kind];
  if (is_link_fault) {
    text += fmt::format(" {} {} {}", fault.a.value,
                        fault.kind == Fault::Kind::drop_link ? "-" : "to", fault.b.value);
  } else if (!is_store_fault) {
    text += fmt::format(" node {}", fault.a.value);
  }
  text += fmt::format(" at {:.6f} s", static_cast<double>(fault.at.ns) * 1e-9);
  if (fault.kind == Fault::Kind::thaw || fault.kind == Fault::Kind::kill ||
      fault.kind == Fault::Kind::restart || fault.kind == Fault::Kind::leave ||
      fault.kind == Fault::Kind::store_data_loss) {
    return text;
  }
  if (fault.span == kWithoutEnd) {
    text += " forever";
  } else {
    text += fmt::format(" for {:.6f} s", fault.span.seconds());
  }
  if (fault.reset) text += " with resets";
  if (fault.kind == Fault::Kind::clog) text += fmt::format(" by {:.6f} s", fault.extra.seconds());
  if (fault.kind == Fault::Kind::slow) text += fmt::format(" by a factor of {:g}", fault.factor);
  return text;
}

namespace {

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

Fault draw_fault(FaultRandomizer& draw, Fault::Kind kind) {
  const NodeId node = draw.node();
  const NodeId peer = draw.options.nodes > 1 ? draw.other_than(node) : node;
  Fault fault{kind, draw.moment(), node, peer, draw.span(draw.options.longest)};
  if (!involves_two_nodes(kind)) fault.b = node;
  if (kind == Fault::Kind::clog) fault.extra = draw.span(draw.options.longest);
  if (kind == Fault::Kind::slow) fault.factor = draw.random.uniform(2, 20);
  return fault;
}

void add_clog_burst(FaultRandomizer& draw, std::vector<Fault>& faults) {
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

}  // namespace

std::vector<Fault> random_faults(uint64_t seed, const RandomFaultOptions& options) {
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

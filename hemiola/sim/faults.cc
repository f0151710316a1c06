#include "hemiola/sim/faults.h"

#include <fmt/format.h>

namespace hemiola::sim {

bool involves_two_nodes(Fault::Kind kind) {
  return kind <= Fault::Kind::clog || kind == Fault::Kind::half_open;
}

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

}  // namespace hemiola::sim

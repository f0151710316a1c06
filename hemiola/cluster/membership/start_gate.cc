#include "hemiola/cluster/membership/start_gate.h"

#include <algorithm>

namespace hemiola {

size_t StartGate::needed() const {
  return options_.survives_failures ? std::max(options_.min_nodes, 1u) : options_.nodes;
}

// Without a launcher, nobody would report that a node was refused, or start it again.
bool StartGate::lacks_nodes() const {
  return planner_.joining().size() < needed() || (!is_supervised() && !absent().empty());
}

bool StartGate::has_other_machine(NodeId node) const {
  const auto own = std::ranges::find(started_, node, &Member::node);
  return std::ranges::any_of(started_, [&](const Member& other) {
    return own == started_.end() || other.domain.machine != own->domain.machine;
  });
}

bool StartGate::update(Instant now) {
  size_t ready = 0;
  Duration wait;
  for (const auto& [node, join] : planner_.joining()) {
    if (!planner_.is_ready(node)) continue;
    ++ready;
    wait = std::max(wait, join.waits_for_others);
  }
  if (ready < needed() || lacks_nodes()) {
    ready_since_.reset();
    return false;
  }
  if (!ready_since_) ready_since_ = now, wait_ = wait > Duration{} ? wait : options_.join_timeout;
  if (options_.sabotage == ClusterSabotage::begins_only_with_all) return unready().empty();
  if (options_.sabotage == ClusterSabotage::begins_at_once) return true;
  return unready().empty() || now - *ready_since_ >= wait_;
}

std::vector<NodeId> StartGate::expected() const {
  std::vector<NodeId> nodes;
  for (const Member& process : started_) nodes.push_back(process.node);
  for (uint32_t n = 0; !is_supervised() && n < options_.nodes; ++n) nodes.push_back(NodeId{n});
  std::ranges::sort(nodes);
  return nodes;
}

std::vector<NodeId> StartGate::absent() const {
  std::vector<NodeId> nodes = expected();
  std::erase_if(nodes, [this](NodeId node) { return planner_.joining().contains(node); });
  return nodes;
}

std::vector<NodeId> StartGate::unready() const {
  std::vector<NodeId> nodes = expected();
  std::erase_if(nodes, [this](NodeId node) { return planner_.is_ready(node); });
  return nodes;
}

}  // namespace hemiola

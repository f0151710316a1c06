// A node's TableStateMachine (state_machine.h) runs the protocol by which nodes read and update the
// tables, which are matrices of parameters whose rows are distributed over the nodes. Context is
// the state that the components of that state machine share while it handles an event, such as a
// message, a timer or a request from a worker (a training thread).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/table/frames.h"
#include "hemiola/table/table_set.h"

namespace hemiola::table {

struct Context {
  explicit Context(TableSet& table_set)
      : tables(table_set), place(table_set.place()), frames(place) {}

  // Requests a timer event at this time or earlier. The request is forgotten at the next event, so
  // a component must repeat it in every event for as long as it needs the timer.
  void wake_at(Instant when) { wake = std::min(wake.value_or(when), when); }

  TableSet& tables;  // this node's part of the tables
  // This node's rank (its position among the current nodes), the number of nodes, and the number of
  // workers per node.
  const Place place;
  // Sends and receives the messages (frames) that are exchanged with other nodes.
  Frames frames;
  // For each node, a number that distinguishes its process from all others that the job has had.
  // The index is the rank. Nodes that are leaving the job come after the current nodes.
  std::vector<uint64_t> identities;

  Instant now;  // the time of the current event
  // Collects the effects of the current event, such as messages to send and workers' requests that
  // are now complete.
  Outbox* out = nullptr;
  // The earliest time that was passed to wake_at().
  std::optional<Instant> wake;
};

}  // namespace hemiola::table

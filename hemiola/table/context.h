// A node's TableStateMachine (state_machine.h) runs the protocol of the distributed tables of
// parameters. This is the state that its components share while it handles an event.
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

  // Requests a timer event at this time or earlier. The request is forgotten after the next event,
  // so a component repeats it whenever it is polled.
  void wake_at(Instant when) { wake = std::min(wake.value_or(when), when); }

  TableSet& tables;
  // This node's rank, and the numbers of nodes and workers.
  const Place place;
  // The messages to and from other nodes.
  Frames frames;
  std::vector<uint64_t> identities;  // unique process ids of members and leaving nodes, by rank

  Instant now;
  // Collects the effects of the current event, such as messages to send and completed calls.
  Outbox* out = nullptr;
  // The earliest time that was passed to wake_at().
  std::optional<Instant> wake;
};

}  // namespace hemiola::table

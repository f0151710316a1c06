// What all parts of a node's TableStateMachine share while it handles an event.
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

  // Asks for an event at this time or earlier. The wish is forgotten after the next event, so a
  // part repeats it whenever it is polled.
  void wake_at(Instant when) { wake = std::min(wake.value_or(when), when); }

  TableSet& tables;
  const Place place;
  Frames frames;
  std::vector<uint64_t> identities;  // of all members and leaving nodes, by rank

  Instant now;
  Outbox* out = nullptr;
  std::optional<Instant> wake;
};

}  // namespace hemiola::table

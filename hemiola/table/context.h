// The state that the components of a TableStateMachine share while it handles an event.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/table/frames.h"
#include "hemiola/table/table_set.h"

namespace hemiola::table {

struct Context {
  explicit Context(TableSet& table_set)
      : tables(table_set), place(table_set.place()), frames(place, table_set.max_message_bytes()) {}

  // Requests a timer event at this time or earlier. The request is forgotten at the next event, so
  // a component must repeat it in every event for as long as it needs the timer. A TableService
  // repeats it in every poll().
  void wake_at(Instant when) { wake = std::min(wake.value_or(when), when); }

  TableSet& tables;
  const Place place;
  Frames frames;
  // By rank: a number that distinguishes the process from all others that the job has had. Leaving
  // nodes come last.
  std::vector<uint64_t> identities;

  Instant now;
  Outbox* out = nullptr;
  std::optional<Instant> wake;
};

}  // namespace hemiola::table

// A worker's access to a table that bypasses the cache (CachePolicy::bypasses_cache). It keeps the
// remote rows of the current step and of the announced ones, and drops each step's rows together.
//
// Reads never go back in time, because a row's request for a later step always follows that for an
// earlier one, and needs no earlier clock. The owner therefore answers it later.
#pragma once

#include <map>

#include "hemiola/table/access/sharded_access.h"
#include "hemiola/table/access/step_rows.h"

namespace hemiola::table {

class StepAccess final : public ShardedAccess {
 public:
  using ShardedAccess::ShardedAccess;

  void push(OptimizerStep step, TablePush* report) override;
  // Only for reading.
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  std::vector<Key> announce(std::span<const Key> keys, Clock first, Clock last) override;
  void request_announced(ReadTime time) override;
  void release_rows(RowUses&) override;
  bool holds_rows() const override { return !pinned_.empty(); }

 private:
  struct Announced {
    Clock last;
    NodeId owner;
    std::vector<Key> keys;
  };

  bool begin_round(const Round& round) override;
  void end_round(const Round& round) override;
  // Replays pushes on the rows in `slots_`, counts them, and returns their step.
  std::shared_ptr<StepRows> take_round(ReadTime time);
  void drop_stale_steps(ReadTime time);
  StepRows& step_at(Clock clock, ReadTime time, size_t expected_rows);
  // Appends to `slots_`.
  void request(Clock clock, NodeId owner, std::span<const Key> keys);
  bool has_room_for(size_t rows) const;
  // Without this, a program that never ends its step would collect the whole table.
  void drop_overgrown_steps();

  std::map<Clock, std::vector<Announced>> announced_;  // and not yet requested
  std::map<Clock, std::shared_ptr<StepRows>> steps_;
  std::vector<std::shared_ptr<StepRows>> pinned_;  // the worker has pointers into these
  std::vector<uint32_t> slots_;                    // of the keys of the round
  std::vector<RowPair> copies_;                    // scratch space
};

}  // namespace hemiola::table

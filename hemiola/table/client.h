// A worker's access to the distributed tables of a parameter server.
//
// The rows of a table are spread over the nodes, and a worker should not wait for the network at
// every access. A Client therefore works on the node's memory, which holds the rows that the node
// owns and cached copies of others. It blocks only if a row is missing or its copy is too stale
// (rows/staleness.h). It records which rows the worker has changed, and the node's
// TableStateMachine sends the changes to the owners after the worker advances its clock with
// tick().
//
//   client.prefetch(table, keys);       // optional
//   client.pull(table, keys, values);   // or rows(), to work in place
//   client.push(table, keys, deltas);
//   client.tick();
//
// Thread safety: a Client belongs to one worker. Calls may block. They throw JobEnded when the job
// is over, and Error for an invalid key or length.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/stats.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/rows/calls.h"
#include "hemiola/table/rows/table_set.h"
#include "hemiola/table/sampling/sampler_set.h"

namespace hemiola {

class Client final : public SampledRows {
 public:
  Client(TableSet& tables, WorkerPort& port);
  // Waits for calls in flight.
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  Clock clock() const { return clock_; }
  TableSet& tables() { return tables_; }

  // Copies the rows, one after the other, to `out`: keys.size() * row length floats.
  void pull(TableId table, std::span<const Key> keys, std::span<float> out);

  // Adds to the rows, one after the other in `deltas`, which may be reused at once. Keys may
  // repeat. Others see the change when this worker has ticked, or earlier.
  void push(TableId table, std::span<const Key> keys, std::span<const float> deltas);

  // Pointers to the rows themselves, for work in place; valid until the next tick or barrier.
  // With Access::write what is added to a row counts as pushed. Change rows under a LatchGuard.
  void rows(TableId table, std::span<const Key> keys, Access access, std::span<float*> out);
  float* row(TableId table, Key key, Access access = Access::write);
  Latches& latches(TableId table) { return tables_.rows(table).latches(); }

  // A hint: this worker will use the rows while its clock is in [first, last). Returns at once.
  // Takes effect just in time, so it may be given far ahead. Without it reads wait.
  void intend(TableId table, std::span<const Key> keys, Clock first, Clock last) override;

  // The same for the present clock.
  void prefetch(TableId table, std::span<const Key> keys) {
    intend(table, keys, clock_, clock_ + 1);
  }

  // The row would be reached without waiting.
  bool here(TableId table, Key key) const;
  void here(TableId table, std::span<const Key> keys, std::span<uint8_t> out) const override;
  bool all_here(TableId table) const override { return tables_.rows(table).direct(); }

  // See table/sampling/sampler_set.h.
  void begin_pass(uint32_t pass) { samplers_.begin_pass(pass); }

  // Announces draws from a sampler of the job (TableSet::sampling) for clocks in [first, last);
  // sample() returns them. See table/rows/sampling.h.
  struct Samples {
    uint32_t ticket = 0;
  };
  Samples prepare_sample(uint32_t sampler, uint32_t n, Clock first, Clock last);
  void sample(Samples samples, std::span<Key> keys);

  // Ends the worker's clock. Returns when it may start the next one.
  void tick();

  // Returns when all workers of the job have called it; reads then see every update from before.
  void barrier();

  // With backups, returns an increasing number that stands for all changes of this worker so far.
  // Once safe_point() has reached it, the changes are on two nodes and survive the failure of one.
  // With `wait` it returns only then. Without backups it returns 0.
  uint64_t secure(bool wait);
  uint64_t safe_point() const { return tables_.safe_point.load(std::memory_order_acquire); }

  // Returns when this node has all its rows, some of which may still be in transit after a
  // membership change.
  void await_rows();

  // By table.
  const std::vector<TableStats>& stats() const { return stats_; }

 private:
  // Rows that were changed and not sent yet.
  class Dirty {
   public:
    explicit Dirty(uint32_t rows = 0) : used_(rows) {}

    void mark(Key key) {
      uint8_t& used = used_[key.value];
      if (used == now_) return;
      if (used == 0) keys_.push_back(key);
      used = now_;
      ++uses_;
    }
    void tick() {
      ++ticks_;
      if (++now_ == 0) now_ = 1;
    }
    void take(std::vector<Key>& into);

    size_t size() const { return keys_.size(); }
    uint64_t uses() const { return uses_; }    // each row counts once in a tick
    uint32_t ticks() const { return ticks_; }  // since the last take()

   private:
    Arena<uint8_t> used_;  // by key: the tick of its last use, 1 .. 255; 0: not in keys_
    std::vector<Key> keys_;
    uint64_t uses_ = 0;
    uint32_t ticks_ = 0;
    uint8_t now_ = 1;
  };

  void check(TableId table, std::span<const Key> keys, size_t floats, const char* what) const;
  void check_keys(TableId table, std::span<const Key> keys) const;
  Clock needed(const TableOptions& options) const;
  bool locate(TableId table, std::span<const Key> keys, Access access, std::span<float*> out);
  void locate_direct(Rows& rows, std::span<const Key> keys, std::span<float*> out) const;
  float* find(const Rows& rows, Key key, Clock need, TableStats& stats) const;
  const float* at_hand(TableId table, std::span<const Key> keys, size_t floats);
  void count_own(TableStats& stats, uint64_t rows) const;
  bool waits_to_flush(TableId table) const;
  Clock slowest_round() const;
  void mark_dirty(TableId table, Key key) { dirty_[table.value].mark(key); }
  void take_dirty(std::vector<DirtyKeys>& into, bool all);
  void count_sent(std::vector<DirtyKeys>& dirty);
  void push_remote(TableId table, std::span<const Key> keys, std::span<const float> deltas,
                   std::span<const uint32_t> which);
  void settle_pushes();
  void wait_for(TableCall& call, TableId table, Duration TableStats::*kind);
  template <class C>
  C& next_call(std::deque<std::unique_ptr<C>>& posted, size_t most, TableId table);

  TableSet& tables_;
  WorkerPort& port_;
  Clock clock_;
  Clock floor_;
  std::vector<TableStats> stats_;
  std::vector<Dirty> dirty_;  // by table
  std::vector<float*> pointers_;
  BarrierCall barrier_;
  SecureCall secure_;
  std::deque<std::unique_ptr<TickCall>> ticks_;      // posted
  std::deque<std::unique_ptr<PushCall>> pushes_;     // in flight
  std::deque<std::unique_ptr<IntendCall>> intends_;  // posted
  std::vector<Intent> intents_;                      // go with the next tick
  SamplerSet samplers_;
};

}  // namespace hemiola

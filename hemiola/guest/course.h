// One worker's way through the steps of a guest's job, whatever the membership does.
//
// Each step is a pass of the cluster's agenda, which survives deaths; a loop of blocks is two. When
// the membership changes in a step, that is either in the agenda, or all workers take it again.
//
// The leader deals all blocks again that were not reported as done. So at the start of a shift the
// workers tell each other which they still have, and nobody does those a second time.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/guest/memory.h"
#include "hemiola/guest/run.h"
#include "hemiola/guest/seat.h"

namespace hemiola::guest {

// Thread safety: the guest's thread, but for begin_shift(). What both use changes only in a shift.
class Course {
 public:
  Course(const Job& job, const Options& options, uint32_t id, Seat& seat, Memory& memory)
      : job_(job), options_(options), id_(id), seat_(seat), memory_(memory) {}

  // All workers of the job call it before their guests get the shift.
  void begin_shift(Shift& shift);

  // Returns the sum of all workers' values. `name` must be the same in all.
  std::vector<double> step(const std::string& name, const std::vector<double>& values = {});
  void open_blocks(size_t count, size_t size);
  // Ends the block in hand. Nothing: all blocks are done.
  std::optional<Examples> next_block();
  void add(double value, size_t which);
  double total(size_t which) const { return which < totals_.size() ? totals_[which] : 0; }
  void tick(size_t examples);
  void end_epoch(int done, int count);
  void once(const std::function<void()>& action);
  uint32_t workers() const { return job_.cluster.nodes * job_.cluster.workers; }
  uint32_t id() const { return id_; }

  // The work has returned: waits for all others.
  void finish();
  // Once all workers have finished.
  const std::optional<Result>& result() const { return result_; }

 private:
  struct Done {
    BlockDone block;
    uint64_t point = 0;  // from SharedState::secure()
  };

  void share_held_blocks(Shift& shift);
  const PassTotals& meet(Shift& shift, const std::string& name, std::vector<double> values);
  void ask(Shift& shift);
  std::optional<uint32_t> take_block(Shift& shift);
  Examples examples_of(uint32_t block) const;
  // This worker is the first of those that live, and its step is not over.
  bool leads();
  void show_replicas();
  void refuse_open_loop(const std::string& name) const;
  void heed_stop() const;

  const Job& job_;
  const Options& options_;
  const uint32_t id_;
  Seat& seat_;
  Memory& memory_;

  Begin job_so_far_;                 // its totals are those of the steps that are over
  uint32_t step_ = 0;                // the one that this worker takes next
  std::optional<uint32_t> came_in_;  // the step of the job when this process came
  Result so_far_;
  std::optional<Result> result_;

  // Of a loop of blocks.
  std::shared_ptr<const BlockPlan> plan_;
  bool in_loop_ = false;
  size_t count_ = 0, size_ = 0;
  uint64_t blocks_before_ = 0;       // in earlier loops; a once() counts as one
  std::optional<uint32_t> in_hand_;  // the guest works on it
  std::deque<uint32_t> spare_;       // dealt to this worker, and not begun
  std::deque<Done> done_;            // not reported yet
  std::set<uint32_t> held_;          // by any worker at the start of this shift
  bool ticked_ = false;
  std::vector<double> added_, totals_;
};

}  // namespace hemiola::guest

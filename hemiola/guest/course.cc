#include "hemiola/guest/course.h"

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/core/text/human.h"

namespace hemiola::guest {
namespace {

constexpr size_t kMostBlocks = size_t{1} << 24, kMostTotals = 1024;

std::vector<double> add_up(Shift& shift, std::vector<double> values) {
  shift.reduce.values = std::move(values);
  shift.port.call(shift.reduce);
  ++shift.reduce.round;
  return std::move(shift.reduce.values);
}

// Small enough for exact sums.
double number_of(const std::string& name) {
  uint64_t hash = 0;
  for (const char c : name) hash = mix(hash, static_cast<uint8_t>(c));
  return static_cast<double>(hash >> 32);
}

}  // namespace

void Course::begin_shift(Shift& shift) {
  shift.port.call(job_so_far_);
  if (!came_in_) came_in_ = static_cast<uint32_t>(job_so_far_.totals.size());
  memory_.replays = step_ < job_so_far_.totals.size();
  if (memory_.replays) done_.clear();
  shift.state.begin();
  share_held_blocks(shift);
  const uint64_t point = shift.state.secure(false);
  for (Done& done : done_) done.point = point;
  // The leader learns the plan when its worker asks, and that may be in a long block.
  spare_.clear();
  if (in_hand_ && shift.port.worker().value == 0) ask(shift);
}

void Course::share_held_blocks(Shift& shift) {
  std::vector<double> own;
  for (const Done& done : done_) own.push_back(done.block.block);
  if (in_hand_) own.push_back(*in_hand_);
  const uint32_t self = shift.port.worker().value;
  std::vector<double> ends(shift.tables.place().workers());
  std::fill(ends.begin() + self, ends.end(), static_cast<double>(own.size()));
  ends = add_up(shift, std::move(ends));
  std::vector<double> all(static_cast<size_t>(ends.back()));
  std::ranges::copy_backward(own, all.begin() + static_cast<ptrdiff_t>(ends[self]));
  held_.clear();
  for (const double block : add_up(shift, all)) held_.insert(static_cast<uint32_t>(block));
}

// Every kind of step begins alike, so workers in different ones meet and find that out.
const PassTotals& Course::meet(Shift& shift, const std::string& name, std::vector<double> values) {
  const double number = number_of(name);
  const auto refuse_others = [&](const std::vector<double>& sums) {
    if (sums[1] == sums[0] * number) return;
    throw Error("step " + std::to_string(step_ + 1) + " is " + name + " in worker " +
                std::to_string(id_) + ", and something else in another: all workers must call " +
                "blocks(), sum(), barrier() and once() in the same order");
  };
  auto& over = job_so_far_.totals;
  memory_.require_finite_unshared();
  memory_.take_changes(shift);
  if (!memory_.replays) {
    shift.state.begin();
    const auto all = add_up(shift, {1, number, memory_.changed ? 1.0 : 0.0});
    refuse_others(all);
    if (all[2] > 0 && job_.sync.averages()) shift.state.end_pass();
    if (all[2] > 0) shift.state.secure(true);
    shift.reduce.closes = step_;
    for (const Done& done : done_) shift.reduce.done.push_back(done.block);
    values.insert(values.begin(), {1, number});
    add_up(shift, std::move(values));
    shift.reduce.closes.reset();
    over.push_back(std::move(shift.reduce.totals));
    done_.clear();
    held_.clear();
  }
  refuse_others(over[step_].reduced);
  so_far_ = {over[step_].ended, job_so_far_.history.lost, job_so_far_.history.joined};
  memory_.changed = false;
  memory_.replays = ++step_ < over.size();
  return over[step_ - 1];
}

void Course::show_replicas() {
  seat_.with([&](Shift& shift) { memory_.show_replicas(shift); });
}

// Real waits end because the node stops. This is for the simulator.
void Course::heed_stop() const {
  if (options_.stop.stop_requested()) throw Interrupted();
}

void Course::refuse_open_loop(const std::string& name) const {
  if (in_loop_) {
    throw Error("worker " + std::to_string(id_) + " came to " + name +
                " before its loop of blocks() had ended; use add() in a block, and no `break`");
  }
}

std::vector<double> Course::step(const std::string& name, const std::vector<double>& values) {
  heed_stop();
  refuse_open_loop(name);
  std::vector<double> sums;
  seat_.with([&](Shift& shift) { sums = meet(shift, name, values).reduced; });
  show_replicas();
  return {sums.begin() + 2, sums.end()};
}

Examples Course::examples_of(uint32_t block) const {
  return Examples(block * size_, std::min(count_, (block + 1) * size_));
}

void Course::open_blocks(size_t count, size_t size) {
  const std::string name = "blocks(" + std::to_string(count) + ", " + std::to_string(size) + ")";
  if (size == 0 || size > UINT32_MAX || count / size >= kMostBlocks) {
    throw Error(name + ": a block has 1 to " + std::to_string(UINT32_MAX) +
                " examples, and a loop less than " + std::to_string(kMostBlocks) + " blocks");
  }
  step(name);
  in_loop_ = true;
  if (count == count_ && size == size_) return;
  count_ = count;
  size_ = size;
  BlockPlan plan;
  for (uint32_t b = 0; b * size < count; ++b) {
    plan.blocks.push_back({static_cast<uint32_t>(examples_of(b).size())});
  }
  plan_ = std::make_shared<const BlockPlan>(std::move(plan));
}

// Reports the blocks that would survive this node, and gets one that nobody holds.
void Course::ask(Shift& shift) {
  NextBlock next;
  next.pass = step_;
  next.seed = job_.seed;
  next.fixed = job_.sync.strict && job_so_far_.membership_changes == 0;  // else some may take none
  next.plan = plan_;
  do {
    const uint64_t secured = shift.state.secured();
    const auto unsafe = std::ranges::find_if(done_, [&](auto& d) { return d.point > secured; });
    for (auto done = done_.begin(); done != unsafe; ++done) next.done.push_back(done->block);
    shift.port.call(next);
    done_.erase(done_.begin(), unsafe);
  } while (!next.blocks.empty() && held_.contains(next.blocks[0]));
  if (next.cut) throw Error("the job was ended before all its blocks were done");
  if (!next.blocks.empty()) spare_.push_back(next.blocks[0]);
}

// A worker has one stamp in a row. It must not overwrite that of a block that may be done again:
// its own last one, or that of the dead process whose number it has.
std::optional<uint32_t> Course::take_block(Shift& shift) {
  const bool stamps = memory_.has_stamps();
  const bool at_leader = shift.tables.place().self == NodeId{0};
  if (memory_.replays || count_ == 0 || (stamps && came_in_ == step_ && !at_leader)) return {};
  if (!done_.empty() && (stamps || done_.back().point == UINT64_MAX)) {
    done_.back().point = shift.state.secure(stamps);
  }
  if (spare_.empty() || stamps) ask(shift);
  if (spare_.empty()) return {};
  // The leader's report is safe when the next node has it. A backup goes there behind it.
  if (stamps && at_leader) {
    memory_.touch(shift);
    shift.state.secure(true);
  }
  const uint32_t block = spare_.front();
  spare_.pop_front();
  return block;
}

std::optional<Examples> Course::next_block() {
  if (in_hand_ && !ticked_) tick(0);
  ticked_ = false;
  seat_.with([&](Shift& shift) {
    memory_.push_edits(shift);
    if (in_hand_) done_.push_back({{*in_hand_, std::exchange(added_, {})}, UINT64_MAX});
    in_hand_.reset();
    in_hand_ = take_block(shift);
    memory_.block = in_hand_ ? std::optional(blocks_before_ + *in_hand_) : std::nullopt;
    memory_.pushed = 0;
    if (!in_hand_) totals_ = meet(shift, "the end of blocks()", {}).blocks;
  });
  show_replicas();
  in_loop_ = in_hand_.has_value();
  if (!in_loop_) blocks_before_ += plan_->blocks.size();
  return in_loop_ ? std::optional(examples_of(*in_hand_)) : std::nullopt;
}

void Course::add(double value, size_t which) {
  if (!in_hand_) throw Error("add() is for a loop of blocks(); outside of one use sum()");
  if (which >= kMostTotals) {
    throw Error("add() has " + std::to_string(kMostTotals) + " totals, and no number " +
                std::to_string(which) + "; use a table");
  }
  if (which >= added_.size()) added_.resize(which + 1);
  added_[which] += value;
}

void Course::tick(size_t examples) {
  heed_stop();
  ticked_ = true;
  if (examples == 0) examples = in_hand_ ? examples_of(*in_hand_).size() : 1;
  bool begun = false;  // clocks and rounds start anew with a shift, so it is not repeated
  seat_.with([&](Shift& shift) {
    memory_.take_changes(shift);
    if (!std::exchange(begun, true) && !memory_.replays) {
      shift.state.training().step(examples);
    }
    memory_.show_replicas(shift);
  });
}

bool Course::leads() {
  bool first = false;
  seat_.with([&](Shift& shift) { first = shift.port.worker().value == 0 && !memory_.replays; });
  return first;
}

void Course::once(const std::function<void()>& action) {
  step("once()");
  memory_.block = blocks_before_++;
  memory_.pushed = 0;
  for (bool done = false; !done;) {
    const bool mine = leads();
    if (mine) {
      action();
      std::cout.flush();  // what it printed must not die with this process
      std::fflush(stdout);
    }
    done = step("the end of once()", {mine ? 1.0 : 0.0})[0] > 0;
  }
  memory_.block.reset();
}

void Course::end_epoch(int done, int count) {
  if (!options_.listener || !leads()) return;
  const std::string text = "epoch " + std::to_string(done) + "/" + std::to_string(count);
  const double time = so_far_.seconds;
  options_.listener({News::Kind::epoch, text + "  " + human_seconds(time), done, time});
}

void Course::finish() {
  seat_.with([&](Shift&) { memory_.forget_replicas(); });
  const std::string name = "the end of the work";
  step(name);
  seat_.with([&](Shift& shift) {
    if (!result_) {
      shift.state.gather();
      if (shift.port.worker() == shift.tables.place().first_worker()) {
        shift.state.require_finite_model();
      }
      meet(shift, "the check of the model", {});
    }
    result_ = so_far_;
    Finish finish;
    shift.port.call(finish);
  });
}

}  // namespace hemiola::guest

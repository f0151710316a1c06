// What a program's own loop sees of the job. Public.
//
// blocks(), sum(), barrier() and once() are *steps*: all workers take them in the same order, or
// they throw Error. After a step all workers see the same values. The job remembers what its steps
// gave. So a process that replaces a dead one runs the same code from the top: in steps that are
// over it gets no blocks and the sums of that time, and its pushes do not count.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <vector>

#include "hemiola/guest/table.h"

namespace hemiola {

namespace guest {
class Course;
}

// Numbers of examples that follow each other: `for (size_t i : block)`, block[0], block.size().
using Examples = std::ranges::iota_view<size_t, size_t>;

// What a `for` goes through, once.
template <class T>
class [[nodiscard]] Loop {
 public:
  struct At {
    T operator*() const { return *value; }
    void operator++() { value = loop->next_(); }
    bool operator==(std::default_sentinel_t) const { return !value; }
    Loop* loop;
    std::optional<T> value;
  };

  explicit Loop(std::function<std::optional<T>()> next) : next_(std::move(next)) {}
  At begin() { return {this, next_()}; }
  std::default_sentinel_t end() const { return {}; }

 private:
  std::function<std::optional<T>()> next_;
};

// Thread safety: one thread at a time. Calls throw Error when the job has ended.
class Worker {
 public:
  Worker(guest::Course& course, guest::Memory& memory) : course_(course), memory_(memory) {}
  Worker(const Worker&) = delete;

  // All workers declare the same tables and replicas, before they use any and before any step.
  Table table(const std::string& name, const TableShape& shape);
  // `values` is this worker's own copy of a dense model, in which it computes. Each tick() and each
  // step averages it with the others. It starts equal in all workers, and must neither move nor
  // end before the work returns.
  void replica(const std::string& name, std::span<float> values);

  // 0 .. count - 1. The listener hears of the end of each.
  Loop<int> epochs(int count);
  // This worker's share of the examples 0 .. count - 1, in blocks of `size`. Who is faster gets
  // more. The loop ends when all blocks are done, whoever has died; do not leave it earlier.
  Loop<Examples> blocks(size_t count, size_t size);
  // In a block: adds to a number of its loop, such as the loss. total() has the sum over all blocks
  // of the last loop, each counted once.
  void add(double value, size_t which = 0);
  double total(size_t which = 0) const;

  // Ends an update over so many examples; 0: those of the block. The scheme counts ticks, and may
  // wait here. A block without a tick gets one at its end.
  void tick(size_t examples = 0);

  // Over the workers that live.
  double sum(double value);
  std::vector<double> sum(std::vector<double> values);
  void barrier();
  // One worker does it while the others wait, and another if that one dies in it. Without a
  // launcher it is the thread that called run().
  void once(const std::function<void()>& action);

  // On all nodes, at the start of the job.
  int workers() const;
  // From 0. A process that replaces a dead one has its numbers.
  int id() const;

 private:
  guest::Course& course_;
  guest::Memory& memory_;
};

}  // namespace hemiola

// Statistics about accesses to tables, for summary.json. Each worker has its own counters, so
// counting needs no synchronisation and is always on.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// Bucket i counts the reads of rows that were i clocks behind the reader, and the last bucket also
// counts all older ones. The mean and the maximum are exact nevertheless.
class StalenessHistogram {
 public:
  static constexpr size_t kBuckets = 17;

  // A row may be ahead of the reader's clock: its age counts as 0.
  void add(int32_t age, uint64_t reads = 1) {
    const auto a = static_cast<uint64_t>(std::max(age, 0));
    buckets_[std::min<uint64_t>(a, kBuckets - 1)] += reads;
    sum_ += a * reads;
    if (reads > 0) max_ = std::max(max_, a);
  }

  uint64_t count() const;
  uint64_t count(size_t bucket) const { return buckets_[bucket]; }
  uint64_t max() const { return max_; }
  double mean() const;  // 0 when nothing was read

  StalenessHistogram& operator+=(const StalenessHistogram& other);
  friend bool operator==(const StalenessHistogram&, const StalenessHistogram&) = default;

 private:
  friend class StatsSum;

  std::array<uint64_t, kBuckets> buckets_{};
  uint64_t sum_ = 0;
  uint64_t max_ = 0;
};

struct TableStats {
  uint64_t local_rows = 0;   // accesses to rows that this node owns or has leased
  uint64_t remote_rows = 0;  // accesses to rows of other nodes, cached or fetched
  uint64_t missed_rows = 0;  // rows that a worker waited for because this node had no fresh copy
  // The leases that this node has obtained, or under `rotate` the partitions that have arrived.
  uint64_t moved_rows = 0;
  uint64_t pushed_rows = 0;  // updates of rows that were passed on to the rows' owners
  // The bytes of the requests and updates that were sent. The owners' answers count only in the
  // job's total traffic.
  uint64_t bytes_out = 0;
  StalenessHistogram staleness;
  Duration wait_rows;   // blocked until rows arrived
  Duration wait_clock;  // blocked until slower workers had advanced their clocks
  // By rank: each node's part of wait_rows and wait_clock in the current generation.
  std::vector<Duration> waited_for;

  void add_wait_for(NodeId node, Duration time) {
    if (node.value >= waited_for.size()) waited_for.resize(node.value + 1);
    waited_for[node.value] = waited_for[node.value] + time;
  }

  TableStats& operator+=(const TableStats& other);
};

// The statistics of all tables, indexed by TableId, for one worker or summed over several.
struct WorkerStats {
  std::vector<TableStats> tables;

  TableStats total() const;
  WorkerStats& operator+=(const WorkerStats& other);
};

// Packs statistics into vectors of doubles that an all-reduce can sum. The maximum staleness cannot
// be summed, so each worker has its own element for it. Counts are exact up to 2^53.
class StatsSum {
 public:
  StatsSum(size_t tables, size_t nodes, size_t workers)
      : tables_(tables), nodes_(nodes), workers_(workers) {}

  size_t length() const;

  // REQUIRES: stats has at most `tables` tables and has waiting times only for node ids below
  // `nodes`.
  std::vector<double> pack(const WorkerStats& stats, WorkerId worker) const;

  // REQUIRES: sums.size() == length().
  WorkerStats unpack(std::span<const double> sums) const;

 private:
  size_t tables_, nodes_, workers_;
};

}  // namespace hemiola

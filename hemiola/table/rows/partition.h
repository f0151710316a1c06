// The home node of each row, which owns the row unless the placement lets it move.
//
// Every node must compute the same assignment, and a membership change should move few rows. Rows
// are therefore assigned in turn to a fixed number of buckets, and buckets to nodes. When a node
// joins or leaves, only the buckets that it gains or loses change their owner.
//
// A row has the same offset in memory on every node, and rows that share a page are in the same
// bucket. A node thus needs physical memory only for its own rows, and rows that stay are not
// copied. The first rows of a table are often the hottest, so they are assigned one by one.
#pragma once

#include <algorithm>
#include <array>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// The identities of the nodes of a membership.
struct Homes {
  std::vector<uint32_t> nodes;  // by rank: the node's number in the job; empty: the rank
  uint32_t first = 0;           // the job began with the nodes below this number
  bool begun = false;           // the rows come from an earlier membership
};

class Partition {
 public:
  // stride: floats from one row to the next.
  Partition(uint32_t rows, uint32_t nodes, uint32_t stride = 1, const Homes& homes = {});

  uint32_t rows() const { return rows_; }
  uint32_t nodes() const { return nodes_; }

  NodeId owner(Key key) const {
    const uint32_t run = key.value < first_rows_ ? key.value : key.value >> shift_;
    return NodeId{owner_[run % kBuckets]};
  }

  // Calls f(key) for the rows of a node, in order. Nodes that leave own nothing.
  template <class F>
  void each_of(NodeId node, F&& f) const {
    for (uint64_t k = 0, end = 0; k < rows_ && node.value < nodes_; k = end) {
      end = std::min<uint64_t>(rows_, k + (k < first_rows_ ? 1 : 1U << shift_));
      if (owner(Key{static_cast<uint32_t>(k)}) != node) continue;
      for (; k < end; ++k) f(Key{static_cast<uint32_t>(k)});
    }
  }

 private:
  static constexpr uint32_t kBuckets = 1024;

  uint32_t rows_;
  uint32_t nodes_;
  uint32_t first_rows_ = 0;  // so many rows are assigned one by one
  uint32_t shift_ = 0;       // later rows are assigned in runs of 2^shift_
  std::array<uint16_t, kBuckets> owner_;
};

}  // namespace hemiola

// Which node owns a row, unless its placement lets it move.
//
// Rows are dealt to pieces in turn, and pieces to nodes. When nodes come or go, only their pieces
// change hands. A row has the same place in memory on every node, and neighbours that share a page
// are in one piece. So a node pays only for its own rows, and what stays need not be copied. The
// first rows are often the hottest: they are dealt one by one.
#pragma once

#include <algorithm>
#include <array>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// Who the nodes of a membership are.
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
    return NodeId{owner_[run % kPieces]};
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
  static constexpr uint32_t kPieces = 1024;

  uint32_t rows_;
  uint32_t nodes_;
  uint32_t first_rows_ = 0;  // dealt one by one
  uint32_t shift_ = 0;       // of the others, so many bits of the key do not count
  std::array<uint16_t, kPieces> owner_;
};

}  // namespace hemiola

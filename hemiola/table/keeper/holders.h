// For each owned row: the nodes that keep a copy, and those of them that lack its last change.
#pragma once

#include <algorithm>
#include <cstdint>

#include "hemiola/core/memory/arena.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Costs 2 bytes per slot and 8 nodes. Each update looks here, so it has to stay in the cache.
class Holders {
 public:
  Holders() = default;
  Holders(uint32_t slots, uint32_t nodes) : width_((nodes + 7) / 8), bits_(slots * width_, true) {}

  // False: nobody may keep copies of this table.
  bool possible() const { return width_ != 0; }

  // The node has a fresh copy from now on, or none.
  void set(uint32_t slot, NodeId node, bool keeps) {
    catch_up(slot, node);
    uint8_t& bits = at(slot, node).keep;
    bits = static_cast<uint8_t>(keeps ? bits | bit(node) : bits & ~bit(node));
  }
  void clear(uint32_t slot) { std::fill_n(&bits_[slot * width_], width_, Bits{}); }

  // These two return whether that is new.
  bool fall_behind(uint32_t slot, NodeId node) {
    uint8_t& lack = at(slot, node).lack;
    return (std::exchange(lack, lack | bit(node)) & bit(node)) == 0;
  }
  bool catch_up(uint32_t slot, NodeId node) {
    uint8_t& lack = at(slot, node).lack;
    return (std::exchange(lack, lack & ~bit(node)) & bit(node)) != 0;
  }

  // Calls f(node) for the nodes that keep a copy.
  template <class F>
  void each(uint32_t slot, F&& f) const {
    for (uint32_t w = 0; w < width_; ++w) {
      for (uint32_t bits = bits_[slot * width_ + w].keep; bits != 0; bits &= bits - 1) {
        f(NodeId{w * 8 + static_cast<uint32_t>(__builtin_ctz(bits))});
      }
    }
  }
  void prefetch(uint32_t slot) const { __builtin_prefetch(bits_.data() + slot * width_); }

 private:
  struct Bits {
    uint8_t keep, lack;
  };
  static uint8_t bit(NodeId node) { return static_cast<uint8_t>(1U << (node.value % 8)); }
  Bits& at(uint32_t slot, NodeId node) { return bits_[slot * width_ + node.value / 8]; }

  size_t width_ = 0;
  Arena<Bits> bits_;
};

}  // namespace hemiola

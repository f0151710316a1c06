// Divides the ratings into a grid of blocks, one for each pair of a user group and an item group.
// Blocks in different rows and columns share no parameters. With n groups, id r is in group r mod
// n, which separates neighbouring ids, since these are often similarly popular.
#pragma once

#include <cstdint>
#include <span>

#include "hemiola/unstable/io/big_array.h"
#include "models/mf/kernels.h"

namespace hemiola {

struct RatingSpans {
  std::span<const uint32_t> users;
  std::span<const uint32_t> items;
  std::span<const float> values;

  size_t size() const { return values.size(); }
};

class MfBlockGrid {
 public:
  // Copies the ratings. Their order within a block depends on the seed.
  // REQUIRES: this object has no blocks yet.
  void build(const RatingSpans& ratings, uint32_t user_groups, uint32_t item_groups, uint64_t seed);

  template <class Fields>
  void fields(Fields& f) {
    f("user_groups", user_groups_), f("item_groups", item_groups_), f("mean", mean_);
    f("deviation", deviation_), f("lowest", lowest_), f("highest", highest_);
    f("ratings", ratings_), f("offset", offset_);
  }

  uint32_t user_groups() const { return user_groups_; }
  uint32_t item_groups() const { return item_groups_; }
  float mean() const { return mean_; }
  float deviation() const { return deviation_; }
  float lowest() const { return lowest_; }
  float highest() const { return highest_; }
  uint32_t blocks() const { return user_groups_ * item_groups_; }
  uint32_t user_group(uint32_t block) const { return block / item_groups_; }
  uint32_t item_group(uint32_t block) const { return block % item_groups_; }

  // The ratings of a block. Each gives its user and its item as an index within their group, so an
  // id is index * number of groups + group.
  std::span<const MfRating> block(uint32_t block) const {
    return {ratings_.data() + offset_[block], offset_[block + 1] - offset_[block]};
  }

 private:
  uint32_t user_groups_ = 0;
  uint32_t item_groups_ = 0;
  float mean_ = 0;
  float deviation_ = 0;
  float lowest_ = 0;
  float highest_ = 0;
  BigArray<MfRating> ratings_;  // block after block
  BigArray<uint64_t> offset_;   // where each block begins, then the end
};

}  // namespace hemiola

// Divides the ratings for matrix factorisation (mf.h) into a grid of blocks, with one block for
// each pair of a group of users and a group of items.
//
// Blocks in different rows and different columns of the grid share no parameters, so workers can
// train on them in parallel. With n groups, the user or item with id r is in group r mod n.
// Neighbouring ids, which are often similarly popular, thus land in different groups, and an id can
// be computed from its group and its index within that group.
#pragma once

#include <cstdint>
#include <span>

#include "hemiola/io/big_array.h"
#include "models/mf/kernels.h"

namespace hemiola {

// Entry i of the three spans is one rating.
struct RatingSpans {
  std::span<const uint32_t> users;
  std::span<const uint32_t> items;
  std::span<const float> values;

  size_t size() const { return values.size(); }
};

class MfBlockGrid {
 public:
  // Copies the ratings into user_groups x item_groups blocks. The order of ratings within a block
  // depends on the seed.
  // REQUIRES: this object has no blocks yet.
  void build(const RatingSpans& ratings, uint32_t user_groups, uint32_t item_groups, uint64_t seed);

  // Calls f(name, member) for each member that is stored in the on-disk cache of parsed data.
  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("user_groups", user_groups_), f("item_groups", item_groups_), f("mean", mean_);
    f("deviation", deviation_), f("lowest", lowest_), f("highest", highest_);
    f("ratings", ratings_), f("offset", offset_);
  }

  uint32_t user_groups() const { return user_groups_; }
  uint32_t item_groups() const { return item_groups_; }
  // The mean, standard deviation, minimum and maximum of the values of all ratings.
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
  // A BigArray is stored on the heap or in a memory-mapped file.
  BigArray<MfRating> ratings_;  // block after block
  BigArray<uint64_t> offset_;   // where each block begins, then the end
};

}  // namespace hemiola

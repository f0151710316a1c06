// Estimates how likely a user is to choose each item, that is, to rate or click it. A model of
// ratings predicts only how much a user would like an item after choosing it, so recommendations by
// the predicted rating alone favour obscure items. Recommendations (user_items.h) therefore combine
// the predicted rating with this estimate.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/known_items.h"

namespace hemiola {

// A user-based nearest-neighbour estimate: each other user votes for the items that they have
// chosen, and the weight of the vote is the cube of the cosine similarity between the two users'
// sets of items. An item's probability is the total weight of the users who voted for it, divided
// by that of all voting users. To this is added 0.01 times the share of all users who chose the
// item. A user chooses many items, so these probabilities do not add up to 1. With 200,000 (user,
// item) pairs or more, only every k-th user votes, with k such that fewer than about 200,000 pairs
// remain. A query then takes about a millisecond.
class ItemChoice {
 public:
  // `known` lists the items that each user has chosen. Items are numbered from 0 to `items` - 1.
  ItemChoice(const KnownItems& known, uint32_t items);

  // Returns for each item the log probability that `user`, who has chosen the items `taken`,
  // chooses it. For a user without items this follows popularity alone.
  std::vector<float> log_probabilities(uint32_t user, std::span<const uint32_t> taken) const;

 private:
  struct SampledUser {
    uint32_t user;
    uint32_t begin, end;  // the range of items_ that holds this user's items
  };
  std::vector<SampledUser> users_;
  std::vector<uint32_t> items_;
  std::vector<float> popularity_;  // by item: the term that is added for its popularity
};

}  // namespace hemiola

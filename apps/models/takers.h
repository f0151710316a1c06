// Which items people take: ratings say how much an item is liked by those who chose it, not who
// will choose it.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/known_items.h"

namespace hemiola {

// Judges by the people who took the same things: the more alike two are, the more one's items count
// for the other. Of large data it asks an even sample of the people, so that an answer takes about
// a millisecond.
class Takers {
 public:
  // Items are numbered below `items`.
  Takers(const KnownItems& known, uint32_t items);

  // By item: the logarithm of the chance that this user takes it. Who took nothing gets the items
  // that most people took.
  std::vector<float> log_chances(uint32_t user, std::span<const uint32_t> taken) const;

 private:
  struct Person {
    uint32_t user;
    uint32_t begin, end;  // in taken_
  };
  std::vector<Person> people_;
  std::vector<uint32_t> taken_;
  std::vector<float> common_;  // by item: the chance that does not depend on the user
};

}  // namespace hemiola

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/fields.h"

namespace hemiola {

// A node that was left out of a job because its results differed from those of the others.
struct Conviction {
  std::string machine;
  uint32_t node = 0;
  uint64_t last_good_step = 0;  // its work in later steps may have harmed the model

  bool operator==(const Conviction&) const = default;
};

// Checkpoints have this list without its length.
struct Convictions {
  std::vector<Conviction> all;

  void encode(Writer& out) const {
    for (const Conviction& one : all)
      out.put_text(one.machine).put(one.node).put(one.last_good_step);
  }
  static Convictions decode(Reader& in) {
    Convictions convictions;
    while (in.left() > 0)
      convictions.all.push_back({in.get_text(), in.get<uint32_t>(), in.get<uint64_t>()});
    return convictions;
  }
};

// The first node whose results differed from the others' without a verdict, in a job that had
// promised equal bits.
struct OtherBits {
  std::string machine;
  uint32_t node = 0;
  uint64_t step = 0;  // in or after which that was seen, from 1

  auto fields() { return std::tie(machine, node, step); }
};

}  // namespace hemiola

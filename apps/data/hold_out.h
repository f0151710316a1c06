// Which examples are held out to evaluate on, where there is no file for it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/core/text/human.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// Of the example with this content, as a hash, at this place in the file. An example that was held
// out once is so again, wherever it stands in later data.
inline bool is_held_out(uint64_t place, uint64_t content, double share) {
  constexpr uint64_t kStay = 10;  // so that there is something to train on, however small the file
  return place >= kStay && static_cast<double>(mix(content) >> 11) < share * 0x1p53;
}

// By number, of names.
inline std::vector<uint64_t> hashes_of(const Dictionary& names) {
  std::vector<uint64_t> hashes(names.size());
  for (uint32_t i = 0; i < names.size(); ++i) {
    for (const char c : names.name(i)) hashes[i] = mix(hashes[i], static_cast<uint8_t>(c));
  }
  return hashes;
}

inline constexpr const char* kOnTraining = "the training data";

// "9.9 k held-out ratings": what a measure of quality is of.
inline std::string measured_text(uint64_t held_out, const std::string& what) {
  return held_out > 0 ? human_count(static_cast<double>(held_out)) + " held-out " + what
                      : kOnTraining;
}

}  // namespace hemiola

// Chooses the examples that are held out for evaluation when the job has no test file.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// `content` is a hash of the example, so one that was held out is also held out in later versions
// of the data, wherever it appears after the first kStay examples.
inline bool is_held_out(uint64_t position, uint64_t content, double share) {
  // The first examples are always trained on, however small the file.
  constexpr uint64_t kStay = 10;
  // The top 53 bits of the hash, divided by 2^53, serve as a uniform number in [0, 1).
  return position >= kStay && static_cast<double>(mix(content) >> 11) < share * 0x1p53;
}

inline std::vector<uint64_t> hashes_of(const Dictionary& names) {
  std::vector<uint64_t> hashes(names.size());
  for (uint32_t i = 0; i < names.size(); ++i) {
    for (const char c : names.name(i)) hashes[i] = mix(hashes[i], static_cast<uint8_t>(c));
  }
  return hashes;
}

inline constexpr const char* kTrainingDataText = "the training data";

// Returns a text such as "9.9 k held-out ratings".
inline std::string evaluated_on_text(uint64_t held_out, const std::string& what) {
  return held_out > 0 ? human_count(static_cast<double>(held_out)) + " held-out " + what
                      : kTrainingDataText;
}

}  // namespace hemiola

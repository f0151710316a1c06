// Small data sets that the built-in models learn quickly, and a simulated job to train on them.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/events.h"
#include "job/job.h"

namespace hemiola::test {

// Prints only warnings, and writes no files. Throws Error.
RunFinished simulate_job(const Job& job, double ns_per_example);

// Returns nine tenths of the triples for training, and one tenth for testing. Each relation leads
// from each entity to `answers` entities with consecutive numbers.
std::pair<std::string, std::string> make_graph(uint32_t entities, uint32_t relations,
                                               uint32_t answers);

// Most words of a line come from the vocabulary of one topic.
std::string make_text(uint32_t lines, uint32_t topics);

// Returns the contents of two IDX files: images of 8 x 8 pixels in 10 classes, and their labels.
// Each image is one of three fixed images of its class plus noise.
std::pair<std::string, std::string> make_images(uint32_t count, uint64_t seed);

}  // namespace hemiola::test

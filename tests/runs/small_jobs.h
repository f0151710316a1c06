// Generates small data sets that the models can learn within a test, and trains on them.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/events.h"
#include "job/job.h"

namespace hemiola::test {

// Trains a built-in model in the simulator, without output or files. Throws Error.
RunFinished simulate_job(const Job& job, double ns_per_example);

// Facts of a graph where each relation leads from an entity to `answers` others in a row, as
// `e1 TAB r0 TAB e8`: those to learn, and a tenth to ask for.
std::pair<std::string, std::string> graph(uint32_t entities, uint32_t relations, uint32_t answers);

// Lines of words, each about one of several topics.
std::string text(uint32_t lines, uint32_t topics);

// Images of 8 x 8 pixels in 10 classes, and their labels, as IDX files. Each class looks like one
// of three patterns under noise.
std::pair<std::string, std::string> images(uint32_t count, uint64_t seed);

}  // namespace hemiola::test

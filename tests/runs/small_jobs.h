// Generates small data sets that the models can learn within a test.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace hemiola::test {

// Facts of a graph where each relation leads from an entity to `answers` others in a row, as
// `e1 TAB r0 TAB e8`: those to learn, and a tenth to ask for.
std::pair<std::string, std::string> graph(uint32_t entities, uint32_t relations, uint32_t answers);

// Lines of words, each about one of several topics.
std::string text(uint32_t lines, uint32_t topics);

// Images of 8 x 8 pixels in 10 classes, and their labels, as IDX files. Each class looks like one
// of three patterns under noise.
std::pair<std::string, std::string> images(uint32_t count, uint64_t seed);

}  // namespace hemiola::test

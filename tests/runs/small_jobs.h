// Generates small data sets that Hemiola's built-in models learn quickly, and trains the models on
// them for tests.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/events.h"
#include "job/job.h"

namespace hemiola::test {

// Trains the model that `job` describes, with its data and settings, in the simulator, which runs
// all nodes in one process in virtual time. It prints only warnings, writes no files, and returns
// the results of the training. Each example takes `ns_per_example` of simulated time. Throws Error.
RunFinished simulate_job(const Job& job, double ns_per_example);

// The triples of a knowledge graph, as lines such as `e1 TAB r0 TAB e8`. Each relation leads from
// each entity to `answers` entities with consecutive numbers. Returns nine tenths of the triples
// for training, and one tenth for testing.
std::pair<std::string, std::string> make_graph(uint32_t entities, uint32_t relations,
                                               uint32_t answers);

// A text of `lines` lines. Each line is about one of `topics` topics, which means that most of its
// words come from a vocabulary that only this topic uses.
std::string make_text(uint32_t lines, uint32_t topics);

// Images of 8 x 8 pixels in 10 classes, and their labels, as the contents of two IDX files (MNIST's
// format). Each class has three fixed random images, and each generated image is one of them plus
// noise.
std::pair<std::string, std::string> make_images(uint32_t count, uint64_t seed);

}  // namespace hemiola::test

// Answers "how fast would this run be on other machines, and under which scheme?" from its record.
//
// The record has the computing times and the size of the model, but not what a message costs the
// processor. So the run is first replayed as it was (replay.h), and that cost is chosen such that
// the replay has the measured throughput. Then every scheme that fits the job is replayed on the
// machines in question:
//
//   const Answer answer = what_if(record::read_record("runs/train/3"), {.nodes = 16});
//   print(answer.ranking[0].scheme.name, answer.ranking[0].throughput.examples_per_second);
//
// A built-in model under "rotate", "merge" or "shared" is not replayed. Its job is simulated itself
// (recorded_job.h), provided that its data are still there.
//
// The answer is about time only. The schemes also differ in how much they learn from an example.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "whatif/replay.h"

namespace hemiola::whatif {

inline constexpr uint32_t kMaxNodes = 256;

// What is to differ from the recorded run.
struct Question {
  std::optional<uint32_t> nodes = {};
  // The nominal rate of each node's link, a part of which goes to the headers of TCP and Ethernet.
  std::optional<double> bytes_per_second = {};
  std::optional<double> latency = {};
  // By node: it takes this many times as long as RunProfile::typical_node().
  std::map<uint32_t, double> slow_nodes = {};
  // As "key=value". Each sync.scheme adds a candidate, and the other settings of [sync] apply to
  // these candidates. Without a sync.scheme, they make a candidate of the recorded scheme.
  std::vector<std::string> settings = {};
};

struct Prediction {
  Scheme scheme;
  Throughput throughput;
};

struct Answer {
  Question question;
  RunProfile profile;
  Machines machines;
  Costs costs;
  // The prediction for the run as it was, if it can be replayed. The costs are fitted to it.
  std::optional<Throughput> replayed;
  std::vector<Prediction> ranking;  // the fastest first; not empty

  bool simulates_job = false;          // the job itself was simulated, and `costs` does not apply
  std::vector<std::string> data;       // the paths that the simulated job has read
  std::vector<std::string> omissions;  // sentences on what could not be simulated, and why
};

// Gets a line of text before each part of the work that may take seconds.
using Progress = std::function<void(const std::string&)>;

// Throws Error if the question is invalid, or if the record allows no prediction.
Answer what_if(
    const record::RunRecord& run, const Question& question,
    const Progress& progress = [](const std::string&) {});

}  // namespace hemiola::whatif

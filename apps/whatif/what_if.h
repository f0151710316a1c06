// Answers "how fast would this run be on other machines, and under which scheme?" for a training
// run. A *scheme* is a method of synchronising the model, such as SSP or local SGD. The answer is
// based on the run's *record*, the file with its settings and measurements.
//
// The record has the computing times and the size of the model, but not the CPU time that a message
// costs. So the run is first *replayed* as it was, that is, simulated with a stand-in program whose
// steps last as long as the recorded ones (replay.h). The cost of a message is chosen such that the
// replay has the measured throughput. Then the recorded scheme and a built-in list of alternatives
// are replayed on the machines that the caller asks about:
//
//   const Answer answer = what_if(record::read_record("runs/train/3"), {.nodes = 16});
//   print(answer.ranking[0].scheme.name, answer.ranking[0].throughput.examples_per_second);
//
// Three schemes cannot be replayed: "rotate", which moves groups of parameters to the node that
// needs them, "merge", a local SGD that synchronises frequently used parameters more often than
// others, and "shared", in which the threads of one process update the same memory. If the run has
// trained one of Hemiola's built-in models under such a scheme, the real training code is run on
// simulated nodes instead (recorded_job.h), provided that the training data are still there.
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
  // The nominal bandwidth of each node's link, a part of which goes to the headers of TCP and
  // Ethernet.
  std::optional<double> bytes_per_second = {};
  std::optional<double> latency = {};  // one way, in seconds
  // Maps a node's number to its slowdown: its time for a step, divided by that of the recorded node
  // of median speed (RunProfile::typical_node()).
  std::map<uint32_t, double> slow_nodes = {};
  // Settings of the configuration's section [sync], as "key=value". Each "sync.scheme=..." adds a
  // scheme to the comparison; all other settings apply only to the schemes that are added in this
  // way. If no scheme is named, they apply to an additional copy of the recorded scheme.
  std::vector<std::string> settings = {};
};

struct Prediction {
  Scheme scheme;
  Throughput throughput;
};

struct Answer {
  Question question;
  RunProfile profile;  // the times and sizes that were taken from the record
  Machines machines;   // the nodes and links for which the predictions are made
  Costs costs;         // what communication costs in the replays
  // The prediction for the run as it was, if it can be replayed. `costs` is chosen so that this
  // comes close to the measured throughput.
  std::optional<Throughput> replayed;
  // The fastest first, except that throughputs within 1 % of each other count as equal. Not empty.
  std::vector<Prediction> ranking;

  bool simulates_job = false;          // the real training code was run; `costs` does not apply
  std::vector<std::string> data;       // the paths that the simulated job has read
  std::vector<std::string> omissions;  // sentences on what could not be simulated, and why
};

// A callback that gets a progress message before each run of the real training code, which may take
// seconds. Replays with the stand-in program do not call it.
using Progress = std::function<void(const std::string&)>;

// Throws Error if the question is invalid, or if the run cannot be simulated, for example because
// its record has no step times.
Answer what_if(
    const record::RunRecord& run, const Question& question,
    const Progress& progress = [](const std::string&) {});

}  // namespace hemiola::whatif

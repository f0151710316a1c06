// Predicts from a run's record how fast it would be on other machines, and ranks the schemes for
// it. The answer is about time only, not about how much a scheme learns from an example.
//
// The record lacks the CPU cost of a message, so that is first fitted such that a replay (replay.h)
// has the measured throughput. "rotate", "merge" and "shared" cannot be replayed. For a built-in
// model whose data are still there, its real training is simulated instead (recorded_job.h).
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
  // The nominal bandwidth of each node's link, including TCP and Ethernet headers.
  std::optional<double> bytes_per_second = {};
  std::optional<double> latency = {};  // one way, in seconds
  // Maps a node's number to its step time, relative to RunProfile::typical_node().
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
  RunProfile profile;
  Machines machines;  // the nodes and links for which the predictions are made
  Costs costs;
  // The prediction for the run as it was, if it can be replayed. `costs` is chosen so that this
  // comes close to the measured throughput.
  std::optional<Throughput> replayed;
  // The fastest first, except that throughputs within 1 % of each other count as equal. Not empty.
  std::vector<Prediction> ranking;

  bool simulates_job = false;          // the real training code was run; `costs` does not apply
  std::vector<std::string> data;       // the paths that the simulated job has read
  std::vector<std::string> omissions;  // sentences on what could not be simulated, and why
};

// Called before each simulation of the real training code, which may take seconds.
using Progress = std::function<void(const std::string&)>;

// Throws Error if the question is invalid, or if the run cannot be simulated, for example because
// its record has no step times.
Answer what_if(
    const record::RunRecord& run, const Question& question,
    const Progress& progress = [](const std::string&) {});

}  // namespace hemiola::whatif

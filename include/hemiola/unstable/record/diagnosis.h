// Says in plain words what has limited the speed of a run, judging by its record (record.h).
//
// A cause counts only if its effect reaches a threshold (docs/guides/reports.md). Findings are
// ordered by the share of the workers' time that they cost. For slow_node, stalls, slow_link and
// hot_row, which are easier to fix, that share counts five times.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

enum class Bottleneck : uint8_t {
  none,          // no other cause applies, or the run has taken fewer than 5 steps
  slow_node,     // a node has under 60 % of the others' speed (80 % if it makes them wait)
  stalls,        // a node has spent 10 % of its time or more in Activity::stalled
  slow_link,     // too little bandwidth, or too much latency
  hot_row,       // one row of parameters causes 15 % or more of all waiting for messages or workers
  small_steps,   // a training step has too little work for the cost of synchronising it
  uneven_work,   // workers wait for each other, although no node trains more slowly
  evaluation,    // evaluating the model has taken at least 30 % of the time
  saving,        // writing checkpoints or the model has taken at least 30 % of the time
  node_changes,  // adapting to nodes that failed, left or joined took at least 30 % of the time
  refusal,       // RunFacts::refused is not empty
  overhead,      // adding, copying and checking have taken at least 30 % of the time
};
inline constexpr std::array<std::string_view, 12> kBottleneckNames = {
    "none",        "slow_node",  "stalls", "slow_link",    "hot_row", "small_steps",
    "uneven_work", "evaluation", "saving", "node_changes", "refusal", "overhead"};

struct Finding {
  Bottleneck cause = Bottleneck::none;
  std::optional<uint32_t> node = {};  // set if a single node is to blame
  double cost = 0;                    // the estimated time lost, as a share of all workers' time
  // Texts for the user. `sentence` states the finding in exactly one sentence. Each item of
  // `evidence`, and `advice`, has one or more complete sentences.
  std::string sentence = {};
  std::vector<std::string> evidence = {};
  std::string advice = {};  // what to try; may be empty
};

struct Diagnosis {
  std::vector<Finding> findings;  // never empty; the most important comes first
  // A sentence for each refused machine, for each node that has failed, left or joined, and one if
  // a failure has made parameters lose their latest updates.
  std::vector<std::string> incidents;
  std::vector<std::string> machines;  // a sentence about the gain from each of RunFacts::machines
};

Diagnosis diagnose(const RunRecord& record);
Json to_json(const Diagnosis& diagnosis);

}  // namespace hemiola::record

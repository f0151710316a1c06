// Predicts the throughput of a built-in model by simulating its real training on its real data,
// with the recorded time per example, for at most two epochs. A replay (replay.h) cannot do this
// for "rotate" and "merge", whose messages depend on the data.
//
// The record may be untrusted (SECURITY.md). Only the settings of the model, its training, its
// scheme and its input are taken from it, so a simulation writes no file and opens no connection.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "job/job.h"
#include "job/job_text.h"
#include "whatif/replay.h"

namespace hemiola::whatif {

class RecordedJob {
 public:
  // Throws Error if the settings are invalid, or if a data file is missing or not a regular file.
  RecordedJob(const record::RunFacts& facts, const RunProfile& profile);

  // The paths of the data, such as "/data/ratings.txt". Empty if the job generates synthetic data.
  const std::vector<std::string>& data() const { return data_; }
  uint64_t data_bytes() const { return data_bytes_; }

  // The scheme may be "auto". Throws Error if the job cannot use it.
  Job job_for(const Scheme& scheme, size_t nodes) const;

  // Equal arguments give equal results. Throws Error if the data cannot be read, or if the
  // simulation would be too large or too long.
  Throughput simulate(const Scheme& scheme, const Machines& machines) const;

 private:
  // `paths` is a comma-separated list that may have wildcards.
  void add_data(const std::string& paths);

  // The settings that all simulations share. job_for() adds the scheme and the number of nodes.
  JobText settings_;
  double examples_per_step_;
  std::vector<std::string> data_;
  uint64_t data_bytes_ = 0;
};

}  // namespace hemiola::whatif

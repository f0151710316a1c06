// Predicts the throughput of a built-in model by simulating the job itself.
//
// Under "rotate" and "merge" the messages depend on the data, so the stand-in program of replay.h
// cannot imitate them. But the record of a built-in model has the settings of its job, including
// the paths of its data. So the simulator trains the real model on the real data, with the recorded
// computing time per example, until the throughput is known. It does not evaluate or save anything.
//
// The record may come from a stranger (SECURITY.md). Only settings that describe the model, its
// training and the reading of its data are taken from it, so a simulation writes no file and opens
// no connection.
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
  // Throws Error if the settings are invalid, or if the data are missing or no regular files.
  RecordedJob(const record::RunFacts& facts, const RunProfile& profile);

  // The settings that name the data, such as "/data/ratings.txt". Empty for generated data.
  const std::vector<std::string>& data() const { return data_; }
  uint64_t data_bytes() const { return data_bytes_; }

  // The job under this scheme, which may be "auto". Throws Error if the scheme does not fit it.
  Job job_for(const Scheme& scheme, size_t nodes) const;

  // Equal arguments give equal results. Throws Error if the data cannot be read, or if the
  // simulation would need too much memory or time.
  Throughput simulate(const Scheme& scheme, const Machines& machines) const;

 private:
  void add_data(const std::string& paths);

  JobText settings_;  // without those of [sync] and [cluster]
  double examples_per_step_;
  std::vector<std::string> data_;
  uint64_t data_bytes_ = 0;
};

}  // namespace hemiola::whatif

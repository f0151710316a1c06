// Predicts the throughput that an earlier training job would reach on a different cluster or with
// another *scheme* (method of synchronising the model), by simulating the training of its real
// model. The input is the job's *record*, the file of settings and measurements that it has
// written.
//
// Usually such predictions simulate a synthetic workload that imitates the job and needs no data
// (replay.h). That does not work for two schemes whose messages depend on the data: "rotate", which
// moves groups of parameter rows to the node that needs them, and "merge", a local SGD that
// synchronises frequently used rows more often. But if the job has trained one of Hemiola's
// built-in models, its record has all its settings, including the paths of its data. So the
// simulator trains the real model on the real data, with the recorded computing time per example,
// for at most two epochs, and measures the throughput. It does not evaluate or save anything.
//
// The record may come from an untrusted source (SECURITY.md). Only settings that describe the
// model, its training, its scheme and the reading of its data are taken from it, so a simulation
// writes no file and opens no connection.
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
  // `facts` is the part of the record with the settings, and `profile` summarises the measurements.
  // Throws Error if the settings are invalid, or if a data file is missing or not a regular file.
  RecordedJob(const record::RunFacts& facts, const RunProfile& profile);

  // The paths of the data, such as "/data/ratings.txt". Empty if the job generates synthetic data.
  const std::vector<std::string>& data() const { return data_; }
  uint64_t data_bytes() const { return data_bytes_; }

  // Returns the job's settings for this scheme and number of nodes. The scheme "auto" leaves the
  // choice to Hemiola. Throws Error if the scheme cannot be used for this job.
  Job job_for(const Scheme& scheme, size_t nodes) const;

  // `machines` gives the speeds of the simulated nodes and of their links. Equal arguments give
  // equal results. Throws Error if the data cannot be read, or if the simulation would exceed the
  // limits on its size and duration (recorded_job.cc).
  Throughput simulate(const Scheme& scheme, const Machines& machines) const;

 private:
  // Adds `paths`, a comma-separated list that may have wildcards, to data_, and the sizes of its
  // files to data_bytes_.
  void add_data(const std::string& paths);

  // The settings that all simulations share. job_for() adds the scheme and the number of nodes.
  JobText settings_;
  // The number of examples in one step of a training thread in the recorded job.
  double examples_per_step_;
  std::vector<std::string> data_;
  uint64_t data_bytes_ = 0;
};

}  // namespace hemiola::whatif

// The measured cost of computing on this machine, in nanoseconds per example for each kind of job.
// `hemiola calibrate` stores it in a small JSON file, and the simulator uses it to advance virtual
// time.
#pragma once

#include <optional>
#include <string>

#include "job/job.h"

namespace hemiola {

// Jobs with the same key cost about the same. The key consists of the model's name, the settings
// that affect the cost and differ from their defaults, and "node" or "nodes" for one or several
// nodes. For matrix factorisation it may be "mf dim=16 nodes".
std::string calibration_key(const Job& job);

// Returns nullopt if the file does not exist or has no such job. Throws Error for an invalid file.
std::optional<double> read_calibration(const std::string& path, const Job& job);
// Keeps the entries of other jobs.
void write_calibration(const std::string& path, const Job& job, double ns_per_example);

// Reads the summary.json of a real run, and returns its training time per example without waits.
double ns_per_example_of(const std::string& summary_path);

}  // namespace hemiola

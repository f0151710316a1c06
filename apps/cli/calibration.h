// What computing costs on this machine: nanoseconds per example, by kind of job, in a small JSON
// file. The simulator uses it.
#pragma once

#include <optional>
#include <string>

#include "job/job.h"

namespace hemiola {

// Jobs with the same key cost about the same. Example: "mf dim=16 adagrad nodes".
std::string calibration_key(const Job& job);

// nullopt: the file does not exist or has no such job. Throws Error for a file that is not
// valid.
std::optional<double> read_calibration(const std::string& path, const Job& job);
// Entries of other jobs stay.
void write_calibration(const std::string& path, const Job& job, double ns_per_example);

// From the summary of a real run: training time without waits, divided by examples.
double ns_per_example_of(const std::string& summary_path);

}  // namespace hemiola

// Training without a job file (a file of settings), as in `hemiola train ratings.csv`. The first
// lines of the data file show its format, which decides the kind of model to train and the
// *presets*, which are default values for that model's settings. The result is an ordinary list of
// settings (job_text.h), which is saved as a job file together with the results of the training.
#pragma once

#include <string>
#include <vector>

#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// Whether `path` is a job file and not a data file: its name ends in .toml, or its first line that
// is neither blank nor a comment is a section header such as [train].
bool is_job_file(const std::string& path);

// The inferred settings, with two texts to show to the user.
struct FileJob {
  JobText text;             // the settings, as keys and values
  std::string description;  // what was detected: "a.csv holds ratings: user_id, isbn, stars\n"
  // Example options with which `hemiola predict` can query the trained model: "--user 196".
  std::string example_predict_options;
};

// `path` is a comma-separated list of files, folders or shell patterns. `overrides` are the
// remaining words of the command line: more files, and settings as key=value. Throws Error if the
// data cannot be read, if their format is not recognised, or if the requested kind of model or data
// needs a job file.
FileJob job_for_file(std::string path, std::vector<std::string> overrides);

// The value that the setting `key` gets for the kind of model named `model` when `hemiola train` is
// given a file of data instead of a job file; empty if the setting has no such preset.
std::string preset_for_files(const std::string& model, const std::string& key);

// For resuming from a checkpoint: takes each `model.*` setting in `text` that job_for_file() has
// inferred, and replaces it by its value in `job_file`, which the earlier training has saved.
// Inferring them again could give other values, because the data file may have grown.
void keep_inferred_settings(const std::string& job_file, JobText& text);

// The text of a job file that reproduces `job`, the parsed and validated settings.
std::string job_file_text(const Job& job);

}  // namespace hemiola

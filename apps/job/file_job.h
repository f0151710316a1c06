// Training without a job file, as in `hemiola train ratings.csv`. The format of the data decides
// the kind of model and the *presets*, which are defaults for that model's settings.
#pragma once

#include <string>
#include <vector>

#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// Whether `path` is a job file and not a data file: its name ends in .toml, or its first line that
// is neither blank nor a comment is a section header such as [train].
bool is_job_file(const std::string& path);

struct FileJob {
  JobText text;
  std::string description;  // what was detected: "a.csv holds ratings: user_id, isbn, stars\n"
  // For `hemiola predict`, such as "--user 196".
  std::string example_predict_options;
};

// `path` is a comma-separated list of files, folders or shell patterns. `overrides` are the
// remaining words of the command line: more files, and settings as key=value. Throws Error if the
// data cannot be read, if their format is not recognised, or if the requested kind of model or data
// needs a job file.
FileJob job_for_file(std::string path, std::vector<std::string> overrides);

// Returns an empty text if the setting has no preset.
std::string preset_for_files(const std::string& model, const std::string& key);

// For resuming: replaces the inferred `model.*` settings in `text` by those that the earlier run
// saved in `job_file`. Inferring them again could give other values if the data have grown.
void keep_inferred_settings(const std::string& job_file, JobText& text);

std::string job_file_text(const Job& job);

}  // namespace hemiola

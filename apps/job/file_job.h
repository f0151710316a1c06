// Training without a job file (a file of settings), as in `hemiola train ratings.csv`. The format
// of the data is detected from their first lines, and decides the model and its preset settings.
// The result is an ordinary list of settings (job_text.h), which the run saves as its job file.
#pragma once

#include <string>
#include <vector>

#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// Tells a job file from a data file by its name or its first line.
bool is_job_file(const std::string& path);

// The inferred settings, with two texts to show to the user.
struct FileJob {
  JobText text;
  std::string said;      // what was detected: "a.csv holds ratings: user_id, isbn, stars\n"
  std::string question;  // options of `hemiola predict` that fit the data: "--user 196"
};

// `path` is a comma-separated list of files, folders or shell patterns. `overrides` are the
// remaining words of the command line: more files, and key=value. Throws Error if no model can be
// trained on such a file.
FileJob job_for_file(std::string path, std::vector<std::string> overrides);

// The value that a setting of this model gets when `hemiola train` is given a file of data instead
// of a job file; empty if the setting has no such preset.
std::string preset_for_files(const std::string& model, const std::string& key);

// For resuming: restores the model settings that were guessed from the data, by reading them from
// the run's `job_file`. Guessing again could give other values, because the data file may have
// grown.
void keep_guesses(const std::string& job_file, JobText& text);

// The text of a job file that reproduces this job.
std::string job_file_text(const Job& job);
// Writes that text, and creates the folder if it is missing.
void write_job_file(const std::string& path, const Job& job);

}  // namespace hemiola

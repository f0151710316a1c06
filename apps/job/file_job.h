// A file of data as a job: what it holds says which model learns it, and with which settings.
#pragma once

#include <string>
#include <vector>

#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// By its name or its first line; a file that cannot be read is none.
bool is_job_file(const std::string& path);

struct FileJob {
  JobText text;
  std::string said;      // "a.csv holds ratings: user_id, isbn, stars\n"
  std::string question;  // options of `hemiola predict` that fit the data: "--user 196"
};

// `path`: as listed_files() takes it. `overrides`: more files, and key=value, as on the command
// line. Throws Error when no model learns from such a file.
FileJob job_for_file(std::string path, std::vector<std::string> overrides);

// The value that a setting of this model gets when `hemiola train` is given a file of data instead
// of a job file; empty if the setting has no such preset.
std::string preset_for_files(const std::string& model, const std::string& key);

// A run that goes on keeps what was guessed when it began: the file may hold more by now.
// `job_file`: that of the run.
void keep_guesses(const std::string& job_file, JobText& text);

// A job file that makes the same job again, wherever it lies.
std::string job_file_text(const Job& job);
// Makes the folder too, if it is missing.
void write_job_file(const std::string& path, const Job& job);

}  // namespace hemiola

// Which files in a run's folder are the run's: the folder may hold the user's own.
#pragma once

#include <string>
#include <vector>

namespace hemiola {

// Throws Error if a name that the program uses in the folder is a symbolic link, a pipe or a
// device. After this check, writing and deleting the run's files cannot reach other places. The
// user's own files in the folder may be of any kind.
void check_run_folder(const std::string& folder);

// The mark in the file `lock`: empty without one. Throws Error for somebody else's file.
std::string mark_in(const std::string& lock_text, const std::string& path);

// The job of a run that a file of data has begun, as `job.toml` in its folder. False: there is one
// that a run has not written; it stays.
bool write_job_of_run(const std::string& folder, const std::string& text);
void remove_job_of_run(const std::string& folder);

// A run has written into the folder, also if it was killed soon.
bool was_run_in(const std::string& folder);

// What the program has written there, but `lock` and the checkpoints.
std::vector<std::string> files_of_run(const std::string& folder);

}  // namespace hemiola

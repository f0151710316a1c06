// Identifies the files that Hemiola has written in a run's folder, so that it never overwrites or
// deletes anything else. The folder may hold the user's own files, or come from someone else.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola {

inline constexpr char kLogsFolder[] = ".hemiola-logs";  // --out may be a folder of the user's

// Throws Error if a name that Hemiola uses in the folder is a symbolic link, a pipe or a device,
// through which a write could affect files elsewhere. Only the subfolder for checkpoints may be a
// link. job.toml, record.json and report.html are checked only when they are written.
void check_run_folder(const std::string& folder);

// Throws the Error for a user's own file that is in the way. `remedy` says what the user can do.
[[noreturn]] void refuse_to_overwrite(const std::string& path, const std::string& remedy);

// Extracts the run's id from the content of the file `lock` (run_folder.h). Returns an empty string
// if the file is empty, and throws an Error that names `path` if no run has written it.
std::string run_id_in(const std::string& lock_text, const std::string& path);

// Saves inferred settings as `job.toml`, with a first line that marks it as written by a run.
// Returns false, and changes nothing, if the folder has a `job.toml` without that mark.
bool write_job_of_run(const std::string& folder, const std::string& text);
// Removes `job.toml` if a run has written it.
void remove_job_of_run(const std::string& folder);

// Writes record.json or report.html. Throws Error if it cannot, or if the first bytes of an
// existing file show that no run has written it.
void write_file_of_run(const std::string& folder, std::string_view name, const std::string& text);
// Removes report.html if a run has written it, and unfinished versions of it and of record.json.
void remove_report(const std::string& folder);
// Removes record.json and report.html, each only if a run has written it.
void remove_record_and_report(const std::string& folder);

// Whether a run has written into the folder, even one that was killed immediately.
bool was_run_in(const std::string& folder);

// Whether the folder has a file named `launcher` that Hemiola has not written. Hemiola's own holds
// the path of the socket through which nodes are added to the running job and removed from it.
bool has_foreign_launcher_file(const std::string& folder);

// Lists the files that the run has written, and those into which `hemiola export` has converted its
// model, except for `lock` and the checkpoints.
std::vector<std::string> files_of_run(const std::string& folder);

}  // namespace hemiola

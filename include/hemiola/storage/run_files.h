// A *job* describes what to train, and a *run* is one execution of it. Each run writes its results
// to a folder. That folder may also contain the user's own files, or may have come from someone
// else. These functions identify the files that Hemiola has written, so that it never overwrites or
// deletes anything else.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola {

// Throws Error if a name that Hemiola uses in the folder is a symbolic link, a pipe or a device.
// After this check, writing and deleting the run's files cannot affect files elsewhere. Only the
// subfolder for checkpoints may be a link to another place. The user's own files in the folder may
// be of any kind. job.toml, record.json and report.html are checked only when they are written.
void check_run_folder(const std::string& folder);

// Throws the Error for a user's own file that is in the way. `remedy` says what the user can do.
[[noreturn]] void refuse_to_overwrite(const std::string& path, const std::string& remedy);

// Extracts the run's id, a random text that tells runs apart (run_folder.h), from the content of
// the file `lock`, which a run keeps locked in its folder. `path` is for the error message. Returns
// an empty string if the file is empty, and throws Error if it was not written by a run.
std::string run_id_in(const std::string& lock_text, const std::string& path);

// Saves `text`, the job's settings, as `job.toml` in the run's folder. This is for a run whose
// settings were inferred from a data file, because the user gave no file of settings. A comment in
// the first line marks the file as written by a run. Returns false, and changes nothing, if the
// folder has a `job.toml` that no run has written.
bool write_job_of_run(const std::string& folder, const std::string& text);
// Removes `job.toml` if a run has written it.
void remove_job_of_run(const std::string& folder);

// Writes record.json (the run's performance measurements over time) or report.html (the page that
// presents them), as `name` says. Throws Error if it cannot, or if the folder has a file of that
// name that no run has written, which is judged by the file's first bytes.
void write_file_of_run(const std::string& folder, std::string_view name, const std::string& text);
// Removes report.html if a run has written it.
void remove_report(const std::string& folder);
// Removes record.json and report.html, each only if a run has written it.
void remove_record_and_report(const std::string& folder);

// Whether a run has written into the folder, even one that was killed immediately.
bool was_run_in(const std::string& folder);

// Whether the folder has a file named `launcher` that Hemiola has not written. Hemiola's own holds
// the path of the socket through which nodes are added to the running job and removed from it.
bool has_foreign_launcher_file(const std::string& folder);

// A run on several hosts may write its checkpoints and its model on a host whose disk the machine
// that has launched it does not see. The file `checkpoint-host` in that machine's folder of the run
// then notes where the newest checkpoint is. The note is void as soon as another checkpoint has
// become the newest in this folder, for example because the user has copied the results here.
struct RemoteCheckpoint {
  std::string host, path;
};
// Identifies the newest checkpoint of the run in `folder` that has a manifest (the file that lists
// its contents), by a hash of that file. It is 0 if there is none.
uint64_t hash_of_newest_checkpoint(const std::string& folder);
// Writes the note, and ignores a failure to do so. `newest_here` is from the function above.
void note_checkpoint_host(const std::string& folder, const RemoteCheckpoint& checkpoint,
                          uint64_t newest_here);
void remove_checkpoint_host(const std::string& folder);
// The content of the note, unless there is none or it is void.
std::optional<RemoteCheckpoint> newer_checkpoint_elsewhere(const std::string& folder);
// Throws an Error that says what to do if there is such a note.
void require_newest_results_in(const std::string& folder);

// Lists the files that the run has written, and those into which `hemiola export` has converted its
// model, except for `lock` and the checkpoints.
std::vector<std::string> files_of_run(const std::string& folder);

}  // namespace hemiola

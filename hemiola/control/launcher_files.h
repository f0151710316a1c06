// The launcher's private files in the run's folder: a lock, its key, the token if it has made one,
// and the attempt that a restarted launcher takes over. They count only where they were made, so
// that a stranger's run folder cannot bring its own token.
#pragma once

#include <functional>

#include "hemiola/control/messages.h"
#include "hemiola/net/signing_key.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {

bool has_launcher(const std::string& run_folder);
// Whether this path leads to the folder of the launcher with this mark, and not to a copy of it.
bool sees_launcher_files(const std::string& run_folder, const std::string& mark);

// Several agents may share `parent`. Returns the first path parent/name(n) that no other one uses,
// and the locked file PATH.lock that says so. Throws Error.
std::pair<std::string, net::Fd> lock_numbered_folder(const std::string& parent,
                                                     const std::function<std::string(int)>& name);

// Beside a machine's copy of a run is its agent's lock file, which has the agent's id and then the
// launcher's attempt. With that the machine can become the launcher, and take over the nodes.
void write_attempt_of_copy(const net::Fd& lock, const SavedAttempt& attempt);
SavedAttempt attempt_of_copy(const std::string& folder);

class LauncherFiles {
 public:
  // Throws Error if the run has a launcher already.
  explicit LauncherFiles(const std::string& run_folder);

  const std::string& mark() const { return mark_; }
  // The same for all launchers that have used this folder, and so have the same files.
  net::SigningKey key() const;
  // Returns `given`, which replaces the stored token for good, or else the stored one, which it
  // makes if necessary. Throws Error if nodes may still be running with another.
  std::string choose_token(const std::string& given) const;
  std::string token_file() const { return folder_ + "/token"; }
  std::string pack_file() const { return folder_ + "/pack"; }  // see Listing

  // The machines that stay out of this run, each with its name in the job and one by which it is
  // recognised. The user may edit the file at any time.
  std::string faulty_file() const { return folder_ + "/faulty"; }
  bool is_faulty(const std::string& lasting_name) const;
  void add_faulty(const std::string& name, const std::string& lasting_name) const;

  SavedAttempt load() const;
  // Returns whether it has changed. A failure only causes a warning, because the nodes restore a
  // membership that was lost.
  bool save(const SavedAttempt& attempt);
  // The token is kept for a resume unless `is_finished`.
  void close(bool is_finished);

 private:
  const std::string folder_, mark_;
  net::Fd lock_;
  std::string saved_;
};

}  // namespace hemiola::fleet

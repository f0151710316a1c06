// The secret of a job. When a node connects to another, it must prove that it knows the secret, so
// that no other user or machine can join the job.
//
// Hemiola's own launcher, the supervisor, generates a new secret for each job and sends it to its
// nodes. Under an external launcher such as Slurm, the nodes must find the same secret by
// themselves: in a file that the user names, or, on one machine, in a file that only the user who
// runs them can read.
#pragma once

#include <string>

namespace hemiola {

// 32 random bytes.
std::string random_secret();

// Reads the secret from `file`, which the user has named in the setting `cluster.secret_file`. Only
// its owner may have access to that file, and the secret must have at least 16 bytes. Throws Error.
std::string read_secret_file(const std::string& file);

// The secret of the user who runs this process, for jobs on one machine. The first caller writes it
// to a file in `folder`, and the others read it. The file stays for later jobs, so nodes may start
// in any order and may be restarted. Creates the folder, and refuses one that other users can
// access. Throws Error.
std::string secret_of_user(const std::string& folder);
// The same with a folder in /tmp. It does not use $XDG_RUNTIME_DIR, because nodes that were started
// in different ways may have different values of that variable.
std::string secret_of_user();

}  // namespace hemiola

// The secret of a job. Only a process that knows it can join.
#pragma once

#include <string>

namespace hemiola {

// 32 random bytes.
std::string random_secret();

// The content of a `cluster.secret_file`, which only its owner may read. Throws Error.
std::string secret_in(const std::string& file);

// The secret of the user who runs this process, for jobs on one machine. The first process that
// asks writes it to a file in `folder`, the others read it there. It stays for all later jobs, so
// nodes may start in any order, crash and come again. Makes the folder, and refuses one that others
// may use. Throws Error.
std::string secret_of_user(const std::string& folder);
// The folder is in /tmp and not $XDG_RUNTIME_DIR, which depends on how a process was started.
std::string secret_of_user();

}  // namespace hemiola

// The secret with which a job's nodes authenticate each other. The supervisor generates one for
// each job. Under an external launcher the nodes read it from a file.
#pragma once

#include <string>

namespace hemiola {

// 32 random bytes.
std::string random_secret();

// Throws Error unless only its owner has access to the file and the secret has at least 16 bytes.
std::string read_secret_file(const std::string& file);

// This user's secret for jobs on one machine. The first caller creates it in `folder`, where it
// stays, so nodes may start in any order. Throws Error, also if other users can access the folder.
std::string secret_of_user(const std::string& folder);
// Uses a folder in /tmp, because $XDG_RUNTIME_DIR depends on how a node was started.
std::string secret_of_user();

}  // namespace hemiola

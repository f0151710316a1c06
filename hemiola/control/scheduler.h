// A helper of find_place() (hemiola/unstable/launch.h), which reads the variables of external
// launchers.
#pragma once

#include <string>

#include "hemiola/unstable/launch.h"

namespace hemiola {

// The first host of a Slurm node list: "n[3-5,9],m1" → "n3". Throws Error if the list is malformed.
std::string first_host(const std::string& node_list);

}  // namespace hemiola

// Finding a node's rank and the address of node 0 in the environment variables of an external
// launcher such as srun or mpirun. The function that does so, find_place(), is declared in the
// public header hemiola/launch.h, and this file declares only a helper. find_place() is a pure
// function of the variables, so every launcher can be tested without being installed.
#pragma once

#include <string>

#include "hemiola/launch.h"

namespace hemiola {

// The first host of a Slurm node list: "n[3-5,9],m1" → "n3". Throws Error if the list is malformed.
std::string first_host(const std::string& node_list);

}  // namespace hemiola

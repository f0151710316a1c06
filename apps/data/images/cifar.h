// Reads CIFAR-10's binary files. Each image is a byte with its label, then 32 x 32 bytes of red, of
// green and of blue.
//
// Source: Krizhevsky: the CIFAR-10 dataset, "Binary version".
#pragma once

#include <string>
#include <vector>

#include "data/images/images.h"

namespace hemiola {

// All images of the files, in order. Throws Error that names the file and the problem.
Images read_cifar10(const std::vector<std::string>& paths);

}  // namespace hemiola

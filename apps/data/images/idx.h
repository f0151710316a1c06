// The IDX format of MNIST and others: a magic number, the size of each dimension, then bytes.
//
// Source: LeCun, Cortes, Burges: the MNIST database, "File formats for the MNIST database".
#pragma once

#include <string>

#include "data/images/images.h"

namespace hemiola {

// The number of classes is the largest label plus one. If the path `labels` is empty, it is 0, and
// so are all labels. Throws Error.
Images read_idx(const std::string& images, const std::string& labels);

// Throws Error if the disk fails. REQUIRES: the images have one colour channel.
void write_idx(const Images& set, const std::string& images, const std::string& labels);

}  // namespace hemiola

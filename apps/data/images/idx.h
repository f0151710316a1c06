// The IDX format of MNIST and others: a magic number, the size of each dimension, then bytes.
//
// Source: LeCun, Cortes, Burges: the MNIST database, "File formats for the MNIST database".
#pragma once

#include <string>

#include "data/images/images.h"

namespace hemiola {

// Reads greyscale images and their labels from the files with these paths, which may be compressed.
// The number of classes is the largest label plus one. If the path `labels` is empty, all labels
// and the number of classes are 0. Throws Error, naming the file and the problem.
Images read_idx(const std::string& images, const std::string& labels);

// Writes the images of `set` and their labels to the files with these paths. Throws Error if the
// disk fails.
// REQUIRES: the images have one colour channel.
void write_idx(const Images& set, const std::string& images, const std::string& labels);

}  // namespace hemiola

// Fashion-MNIST from Debian's package dataset-fashion-mnist: grey images of clothes in ten classes,
// with 28 x 28 pixels. 60,000 are for training and 10,000 for testing.
//
// Source: Xiao, Rasul, Vollgraf: Fashion-MNIST, 2017. Its licence is MIT.
#pragma once

#include <string>

#include "data/images/images.h"

namespace hemiola {

struct FashionMnist {
  Images train, test;
};

// The paths at which the package installs the training and the test images. The label files are in
// the same folder.
std::string fashion_mnist_train();
std::string fashion_mnist_test();

// Throws Error, which names the package, if the image file at the path `images` is missing.
void require_fashion_mnist(const std::string& images);

// Reads the installed files. Throws Error if one of them is missing or malformed.
FashionMnist read_fashion_mnist();

// Writes `data` as uncompressed IDX files (the binary format of MNIST) with the names of the
// original files, such as train-images-idx3-ubyte. Creates the folder if necessary.
void write_fashion_mnist(const std::string& folder, const FashionMnist& data);

}  // namespace hemiola

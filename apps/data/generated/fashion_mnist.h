// Fashion-MNIST (Xiao, Rasul and Vollgraf, 2017; MIT licence) from Debian's dataset-fashion-mnist.
#pragma once

#include <string>

#include "data/images/images.h"

namespace hemiola {

struct FashionMnist {
  Images train, test;
};

// The paths of the installed images. The label files are in the same folder.
std::string fashion_mnist_train();
std::string fashion_mnist_test();

// Throws Error, which names the package, if the image file at the path `images` is missing.
void require_fashion_mnist(const std::string& images);

// Reads the installed files. Throws Error if one of them is missing or malformed.
FashionMnist read_fashion_mnist();

// Writes uncompressed IDX files under their original names. Creates the folder if necessary.
void write_fashion_mnist(const std::string& folder, const FashionMnist& data);

}  // namespace hemiola

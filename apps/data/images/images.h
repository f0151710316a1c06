// Labelled images with one byte per pixel and channel, read from IDX files or CIFAR-10 batches.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/unstable/io/big_array.h"

namespace hemiola {

class Source;

struct Images {
  uint32_t height = 0;
  uint32_t width = 0;
  uint32_t channels = 0;
  uint32_t classes = 0;  // labels are 0 .. classes - 1
  // Stored by image, then row, then column, then channel.
  BigArray<uint8_t> pixels;
  BigArray<uint8_t> labels;

  size_t size() const { return labels.size(); }
  size_t image_bytes() const { return size_t{height} * width * channels; }

  template <class Fields>
  void fields(Fields& f) {
    f("height", height), f("width", width), f("channels", channels), f("classes", classes);
    f("pixels", pixels), f("labels", labels);
  }
};

// Detects the format from the first bytes. `images` is a comma-separated list. `labels` is only for
// IDX, and defaults to `images` with "images-idx3" replaced by "labels-idx1". Throws Error.
Images read_images(const std::string& images, const std::string& labels);
// Lists the files that read_images() would read, whether or not they exist.
std::vector<std::string> files_of_images(const std::string& images, const std::string& labels);

// If there is no file of labels, all labels and `classes` are 0.
Images read_images_to_score(const std::string& images);

// Throws Error if the images of the sets differ in shape, or a test label is >= train.classes.
void check_compatible_images(const Images& train, const std::string& train_path, const Images& test,
                             const std::string& test_path);

// Removes and returns about `share` of the images, chosen by a hash of their pixels.
Images hold_out(Images& train, double share);

size_t read_up_to(Source& source, uint8_t* into, size_t size);

}  // namespace hemiola

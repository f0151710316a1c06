#include "data/images/images.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "data/files/source.h"
#include "data/hold_out.h"
#include "data/images/cifar.h"
#include "data/images/idx.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

// IDX files begin with two zeros and a type. A CIFAR batch begins with a label and pixels, which
// hardly ever look like that.
bool looks_like_idx(const std::string& path) {
  std::array<uint8_t, 4> head{};
  const auto source = open_source(path);
  return read_up_to(*source, head.data(), head.size()) < head.size() ||
         (head[0] == 0 && head[1] == 0 && head[2] >= 0x08 && head[2] <= 0x0E && head[3] <= 4);
}

// Derives the path of the labels from that of the images. Empty if the name is not conventional.
std::string default_labels_path(const std::string& images) {
  const std::string wanted = "images-idx3";
  const size_t at = images.rfind(wanted);
  std::string labels = images;
  return at == images.npos ? "" : labels.replace(at, wanted.size(), "labels-idx1");
}

std::string shape_text(const Images& images) {
  return fmt::format("{} x {} x {}", images.height, images.width, images.channels);
}

}  // namespace

size_t read_up_to(Source& source, uint8_t* into, size_t size) {
  size_t got = 0;
  while (got < size) {
    const size_t n = source.read(reinterpret_cast<char*>(into) + got, size - got);
    if (n == 0) break;
    got += n;
  }
  return got;
}

Images read_images(const std::string& images, const std::string& labels) {
  const std::vector<std::string> paths = listed_files(images);
  if (!looks_like_idx(paths[0])) {
    if (!labels.empty()) {
      throw Error(paths[0] + " is not an IDX file, so " + labels +
                  " cannot be used: CIFAR batches contain their own labels");
    }
    return read_cifar10(paths);
  }
  if (paths.size() > 1) {
    throw Error("several image files were given, but " + paths[0] +
                " is an IDX file; only CIFAR batches come in several files");
  }
  const std::string labels_path = labels.empty() ? default_labels_path(paths[0]) : labels;
  if (labels_path.empty()) {
    throw Error(
        "the label file for " + paths[0] +
        " must be specified, because the name of the image file does not contain `images-idx3`");
  }
  return read_idx(paths[0], labels_path);
}

std::vector<std::string> files_of_images(const std::string& images, const std::string& labels) {
  try {
    std::vector<std::string> files = listed_files(images);
    const std::string labels_path = labels.empty() ? default_labels_path(files[0]) : labels;
    if (!labels_path.empty()) files.push_back(labels_path);
    return files;
  } catch (const MissingFile&) {
    return {images};
  }
}

Images read_images_to_score(const std::string& images) {
  const std::vector<std::string> paths = listed_files(images);
  const std::string labels = default_labels_path(paths[0]);
  const bool labelled = paths.size() > 1 || !looks_like_idx(paths[0]) || is_there(labels);
  return labelled ? read_images(images, "") : read_idx(paths[0], "");
}

void check_compatible_images(const Images& train, const std::string& train_path, const Images& test,
                             const std::string& test_path) {
  if (shape_text(train) != shape_text(test)) {
    throw Error("images of " + test_path + " are " + shape_text(test) + ", but those of " +
                train_path + " are " + shape_text(train));
  }
  for (size_t i = 0; i < test.size(); ++i) {
    if (test.labels[i] >= train.classes) {
      throw Error(fmt::format("image {} of {} has label {}, but the labels of {} go up to {}", i,
                              test_path, test.labels[i], train_path, train.classes - 1));
    }
  }
}

Images hold_out(Images& train, double share) {
  Images test{train.height, train.width, train.channels, train.classes, {}, {}};
  const size_t bytes = train.image_bytes();
  size_t kept = 0;
  for (size_t i = 0; i < train.size(); ++i) {
    const auto image = train.pixels.begin() + static_cast<ptrdiff_t>(i * bytes);
    const std::string_view content(reinterpret_cast<const char*>(&*image), bytes);
    if (is_held_out(i, hash_of(content), share)) {
      test.pixels.append({image, bytes});
      test.labels.push_back(train.labels[i]);
    } else {
      std::copy_n(image, bytes, train.pixels.begin() + static_cast<ptrdiff_t>(kept * bytes));
      train.labels[kept++] = train.labels[i];
    }
  }
  train.pixels.resize(kept * bytes);
  train.labels.resize(kept);
  return test;
}

}  // namespace hemiola

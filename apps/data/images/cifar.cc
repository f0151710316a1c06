#include "data/images/cifar.h"

#include <fmt/format.h>

#include "data/files/source.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint32_t kSide = 32, kChannels = 3, kClasses = 10;
constexpr size_t kPlaneBytes = kSide * kSide, kImageBytes = kChannels * kPlaneBytes;

void read_batch(const std::string& path, Images& set) {
  const auto source = open_source(path);
  std::vector<uint8_t> record(1 + kImageBytes);
  for (size_t number = 0;; ++number) {
    const size_t got = read_up_to(*source, record.data(), record.size());
    if (got == 0 && number > 0) return;
    if (got < record.size()) {
      throw Error(path + (number == 0 ? fmt::format(" is neither an IDX file nor a CIFAR batch: it "
                                                    "has {} bytes, less than an image",
                                                    got)
                                      : fmt::format(" ends in the middle of image {} (from 0); an "
                                                    "image of a CIFAR batch is {} bytes",
                                                    number, record.size())));
    }
    if (record[0] >= kClasses) {
      throw Error(
          fmt::format("{} is damaged or is not a CIFAR-10 batch: image {} (from 0) has label {}, "
                      "but labels must be 0 to {}",
                      path, number, record[0], kClasses - 1));
    }
    set.labels.push_back(record[0]);
    const size_t at = set.pixels.size();
    set.pixels.resize(at + kImageBytes);
    for (size_t c = 0; c < kChannels; ++c) {
      const uint8_t* plane = record.data() + 1 + c * kPlaneBytes;
      for (size_t p = 0; p < kPlaneBytes; ++p) set.pixels[at + p * kChannels + c] = plane[p];
    }
  }
}

}  // namespace

Images read_cifar10(const std::vector<std::string>& paths) {
  Images set;
  set.height = set.width = kSide;
  set.channels = kChannels;
  set.classes = kClasses;
  for (const std::string& path : paths) read_batch(path, set);
  return set;
}

}  // namespace hemiola

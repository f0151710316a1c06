#include "data/images/idx.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "data/files/source.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola {
namespace {

// These denote arrays of unsigned bytes with three dimensions and with one.
constexpr uint32_t kImagesMagic = 0x803, kLabelsMagic = 0x801;
constexpr uint32_t kMaxPixels = 1 << 24;
constexpr size_t kIdxReadBytes = 4 << 20;

std::string magic_text(uint32_t magic) { return fmt::format("{:08x}", magic); }

class IdxFile {
 public:
  IdxFile(const std::string& path, uint32_t magic, const char* what)
      : path_(path), what_(what), source_(open_source(path)) {
    const uint32_t found = read_number();
    if (found == magic) return;
    const bool is_other_kind = found == kImagesMagic || found == kLabelsMagic;
    throw Error(path + " is not an IDX file of " + what + ": its magic number is " +
                magic_text(found) + " instead of " + magic_text(magic) +
                (is_other_kind ? std::string(", so it contains ") +
                                     (found == kImagesMagic ? "images" : "labels")
                               : ""));
  }

  uint32_t read_number() {
    std::array<uint8_t, 4> b{};
    if (read_up_to(*source_, b.data(), b.size()) < b.size()) {
      throw Error(path_ + " is too short to be an IDX file of " + what_);
    }
    return uint32_t{b[0]} << 24 | uint32_t{b[1]} << 16 | uint32_t{b[2]} << 8 | b[3];
  }

  // Expects the end of the file after the items. Allocates only as bytes arrive, because a damaged
  // header may promise too many.
  BigArray<uint8_t> read_items(uint64_t count, uint64_t size) {
    BigArray<uint8_t> bytes;
    for (const uint64_t wanted = count * size; bytes.size() < wanted;) {
      const size_t old_size = bytes.size(),
                   to_read = std::min<uint64_t>(kIdxReadBytes, wanted - old_size);
      bytes.resize(old_size + to_read);
      const size_t got = read_up_to(*source_, bytes.data() + old_size, to_read);
      if (got < to_read) {
        throw Error(
            fmt::format("{} ends after {} of {} {}", path_, (old_size + got) / size, count, what_));
      }
    }
    uint8_t more = 0;
    if (read_up_to(*source_, &more, 1) > 0) {
      throw Error(fmt::format("{} has extra data after the {} {} that its header declares", path_,
                              count, what_));
    }
    return bytes;
  }

 private:
  std::string path_;
  std::string what_;
  std::unique_ptr<Source> source_;
};

void write_numbers(Publisher& file, std::initializer_list<uint32_t> numbers) {
  for (const uint32_t n : numbers) {
    const std::array<uint8_t, 4> bytes = {static_cast<uint8_t>(n >> 24),
                                          static_cast<uint8_t>(n >> 16),
                                          static_cast<uint8_t>(n >> 8), static_cast<uint8_t>(n)};
    file.write(bytes.data(), bytes.size());
  }
}

}  // namespace

Images read_idx(const std::string& images, const std::string& labels) {
  Images set;
  IdxFile image_file(images, kImagesMagic, "images");
  const uint32_t count = image_file.read_number();
  set.height = image_file.read_number();
  set.width = image_file.read_number();
  set.channels = 1;
  const uint64_t pixels = uint64_t{set.height} * set.width;
  if (count == 0 || pixels == 0 || pixels > kMaxPixels) {
    throw Error(fmt::format("{} has an invalid header: {} images of {} x {} pixels", images, count,
                            set.height, set.width));
  }
  if (labels.empty()) {
    set.labels.resize(count);
    set.pixels = image_file.read_items(count, pixels);
    return set;
  }
  IdxFile label_file(labels, kLabelsMagic, "labels");
  const uint32_t label_count = label_file.read_number();
  if (label_count != count) {
    throw Error(
        fmt::format("{} has {} labels, but {} has {} images", labels, label_count, images, count));
  }
  set.labels = label_file.read_items(count, 1);
  set.pixels = image_file.read_items(count, pixels);
  set.classes = *std::max_element(set.labels.begin(), set.labels.end()) + 1U;
  return set;
}

void write_idx(const Images& set, const std::string& images, const std::string& labels) {
  HEMIOLA_CHECK(set.channels == 1);
  const auto count = static_cast<uint32_t>(set.size());
  Publisher image_file(images), label_file(labels);
  write_numbers(image_file, {kImagesMagic, count, set.height, set.width});
  image_file.write(set.pixels.data(), set.pixels.size());
  write_numbers(label_file, {kLabelsMagic, count});
  label_file.write(set.labels.data(), set.labels.size());
  image_file.sync();
  label_file.sync();
  image_file.commit();
  label_file.commit();
}

}  // namespace hemiola

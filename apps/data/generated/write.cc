#include "data/generated/write.h"

#include <charconv>

namespace hemiola {
namespace {

constexpr size_t kTextBufferBytes = 1 << 20;
constexpr size_t kMaxNumberChars = 128;

}  // namespace

TextFile::TextFile(const std::string& path)
    : file_(path), buffer_(kTextBufferBytes + kMaxNumberChars) {}

template <class Number>
TextFile& TextFile::number(Number value) {
  at_ = static_cast<size_t>(
      std::to_chars(buffer_.data() + at_, buffer_.data() + buffer_.size(), value).ptr -
      buffer_.data());
  return *this;
}

TextFile& TextFile::character(char c) {
  buffer_[at_++] = c;
  if (at_ >= kTextBufferBytes) flush();
  return *this;
}

void TextFile::flush() {
  file_.write(buffer_.data(), at_);
  at_ = 0;
}

void TextFile::commit() {
  flush();
  file_.commit();
}

void TextFile::add(const Ratings& ratings) {
  for (size_t i = 0; i < ratings.size(); ++i) {
    number(ratings.user[i]).character(' ');
    number(ratings.item[i]).character(' ');
    number(ratings.value[i]).character('\n');
  }
}

void TextFile::add(const SparseExamples& examples) {
  for (size_t row = 0; row < examples.rows(); ++row) {
    number(examples.label[row]);
    for (uint64_t i = examples.offset[row]; i < examples.offset[row + 1]; ++i) {
      character(' ').number(uint64_t{examples.index[i]} + 1).character(':');
      if (examples.value.empty()) {
        character('1');
      } else {
        number(examples.value[i]);
      }
    }
    character('\n');
  }
}

}  // namespace hemiola

// Writes the .npy format, version 1.0 (see numpy.lib.format).
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "hemiola/unstable/io/publish.h"

namespace hemiola {

// The file appears atomically on commit(). Throws Error if the disk fails.
class NpyWriter {
 public:
  NpyWriter(std::string path, uint64_t rows, uint64_t columns);

  void write(std::span<const float> values);
  // REQUIRES: rows * columns values were written.
  void commit();

  uint64_t bytes() const { return bytes_; }  // written so far

 private:
  void append(const void* data, size_t size);

  Publisher file_;
  std::string buffer_;
  uint64_t left_;  // values still to write
  uint64_t bytes_ = 0;
};

// The bytes that precede the data: the magic string, the header and the padding.
std::string npy_header(uint64_t rows, uint64_t columns);
// The same for a vector of int64.
std::string npy_header_of_ids(uint64_t count);

}  // namespace hemiola

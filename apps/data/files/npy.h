// The .npy format, version 1.0, for numpy.load: a magic string, a header in the form of a Python
// dictionary, padding up to a multiple of 64 bytes, and the data.
//
// Source: numpy.lib.format, "NPY format".
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "hemiola/io/publish.h"

namespace hemiola {

// Writes a matrix of 32-bit floats incrementally. The file appears only on commit(), and does so
// atomically. Throws Error if the disk fails.
class NpyWriter {
 public:
  NpyWriter(std::string path, uint64_t rows, uint64_t columns);

  void write(std::span<const float> values);
  // REQUIRES: rows * columns values were written.
  void commit();

  uint64_t bytes() const { return bytes_; }  // written so far

 private:
  void append(const void* data, size_t size);

  // Writes under a temporary name, and renames the file when it is complete.
  Publisher file_;
  std::string buffer_;
  uint64_t left_;  // values still to write
  uint64_t bytes_ = 0;
};

// The bytes that precede the data: the magic string, the header and the padding.
std::string npy_header(uint64_t rows, uint64_t columns);

}  // namespace hemiola

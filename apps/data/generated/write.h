// Writes ratings and sparse examples as text, from which their readers recover the same values.
#pragma once

#include <string>
#include <vector>

#include "data/ratings/ratings.h"
#include "data/tabular/libsvm.h"
#include "hemiola/unstable/io/publish.h"

namespace hemiola {

// The file appears atomically on commit(). All methods throw Error if it cannot be written.
class TextFile {
 public:
  explicit TextFile(const std::string& path);

  void add(const Ratings& ratings);
  // Writes LIBSVM's format. Feature indices count from 1, and labels are written unchanged.
  void add(const SparseExamples& examples);
  void commit();

 private:
  template <class Number>
  TextFile& number(Number value);
  TextFile& character(char c);
  void flush();

  Publisher file_;
  std::vector<char> buffer_;
  size_t at_ = 0;  // the bytes of buffer_ that are filled
};

}  // namespace hemiola

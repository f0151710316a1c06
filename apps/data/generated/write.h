// Writes training data as text files: users' ratings of items, and labelled examples with sparse
// feature vectors. The readers in ratings.h and libsvm.h recover the same values from them.
#pragma once

#include <string>
#include <vector>

#include "data/ratings/ratings.h"
#include "data/tabular/libsvm.h"
#include "hemiola/io/publish.h"

namespace hemiola {

// Writes one file, to which each call of add() appends. The file appears atomically on commit().
// All methods throw Error if it cannot be written.
class TextFile {
 public:
  explicit TextFile(const std::string& path);

  void add(const Ratings& ratings);
  // Writes LIBSVM's format. Feature indices count from 1, and labels are written unchanged.
  void add(const SparseExamples& examples);
  void commit();

 private:
  // number() and character() append to buffer_, and flush() writes buffer_ to the file.
  template <class Number>
  TextFile& number(Number value);
  TextFile& character(char c);
  void flush();

  Publisher file_;  // writes a temporary file, and renames it on commit()
  std::vector<char> buffer_;
  size_t at_ = 0;  // the bytes of buffer_ that are filled
};

// Each of these writes a whole file in one call.
void write_ratings(const std::string& path, const Ratings& ratings);
void write_libsvm(const std::string& path, const SparseExamples& examples);

}  // namespace hemiola

// Tables of input data, such as CSV files, and sparse examples (LIBSVM's format) as inputs of a
// net: each feature is one input, with mean 0 and deviation 1 over the training data.
#pragma once

#include <string>
#include <vector>

#include "data/options.h"
#include "data/tabular/examples.h"
#include "models/dense/dense.h"

namespace hemiola {

struct DenseTable : NamedExamples {
  Dictionary classes;
  BigArray<uint8_t> train_class, test_class;  // by example

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    NamedExamples::fields(f);
    f("classes", classes), f("train_class", train_class), f("test_class", test_class);
  }
};

// Fills an empty set. Throws Error with file and line, and for more inputs than a net can have.
void read_dense_table(const DataOptions& data, const LibsvmOptions& libsvm, const Runner& run,
                      DenseTable& into);

// Reads sparse examples that a net shall score into `into.test`. A label that is none of the
// classes becomes NaN.
void read_sparse_to_score(const std::string& path, LibsvmOptions libsvm, const Runner& run,
                          const std::vector<std::string>& classes, DenseTable& into);

// What predictions need beside the rows of the net.
struct DenseColumns {
  std::vector<std::string> classes;
  std::vector<float> mean, deviation;  // by input
  std::string form;                    // ExamplesForm::text()

  explicit DenseColumns(const DenseTable& table);
  // As text() wrote them.
  explicit DenseColumns(const std::string& text);
  std::string text() const;
};

class DenseRecords final : public DenseExamples {
 public:
  // `examples` and `classes` must outlive this. Features that `columns` does not have are ignored.
  DenseRecords(const SparseExamples& examples, std::span<const uint8_t> classes,
               const DenseColumns& columns);

 private:
  void put(size_t example, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  const SparseExamples& examples_;
  std::vector<float> mean_, scale_, zeros_;  // zeros_: what 0 becomes
};

// `table` must outlive it.
DenseInput input_of(const DenseTable& table);

}  // namespace hemiola

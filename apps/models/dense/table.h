// Turns tabular and LIBSVM data into inputs of the neural network. Each feature is standardised
// over the training data. To keep inputs from becoming huge, its standard deviation is taken to be
// at least a tenth of the root mean square of its nonzero values.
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

  template <class Fields>
  void fields(Fields& f) {
    NamedExamples::fields(f);
    f("classes", classes), f("train_class", train_class), f("test_class", test_class);
  }
};

// `into` must be empty. Throws Error for malformed data, and for more than 65,536 features or 256
// classes.
void read_dense_table(const DataOptions& data, const LibsvmOptions& libsvm, const Runner& run,
                      DenseTable& into);

// Reads into `into.test`. Each label becomes its index in `classes`, or NaN if it is none of them.
void read_sparse_to_score(const std::string& path, LibsvmOptions libsvm, const Runner& run,
                          const std::vector<std::string>& classes, DenseTable& into);

// What predictions need in addition to the weights of the net.
struct DenseColumns {
  std::vector<std::string> classes;
  // The normalisation of each input.
  std::vector<float> mean, deviation;
  // Describes the training file's columns, so that other files can be read in the same way.
  std::string form;

  explicit DenseColumns(const DenseTable& table);
  // Parses the output of text().
  explicit DenseColumns(const std::string& text);
  std::string text() const;
};

// Fills batches with normalised sparse examples.
class DenseRecords final : public DenseExamples {
 public:
  // `classes` has the class of each example. It and `examples` must outlive this. Features that
  // `columns` does not have are ignored.
  DenseRecords(const SparseExamples& examples, std::span<const uint8_t> classes,
               const DenseColumns& columns);

 private:
  void put(size_t example, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  const SparseExamples& examples_;
  // For each input: its mean, 1 / its standard deviation, and the normalised value of 0.
  std::vector<float> mean_, scale_, zeros_;
};

// `table` must outlive the result.
DenseInput input_of(const DenseTable& table);

}  // namespace hemiola

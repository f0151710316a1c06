// Turns tabular data, such as CSV files, and sparse examples (LIBSVM's format) into inputs of a
// neural net. Each feature is one input, normalised to mean 0 and deviation 1 over the training
// data.
#pragma once

#include <string>
#include <vector>

#include "data/options.h"
#include "data/tabular/examples.h"
#include "models/dense/dense.h"

namespace hemiola {

// The training and test examples, with the names of the classes and the class of each example.
struct DenseTable : NamedExamples {
  Dictionary classes;
  BigArray<uint8_t> train_class, test_class;  // by example

  template <class Fields>  // lists the fields for the cache on disk (data/cache/data_cache.h)
  void fields(Fields& f) {
    NamedExamples::fields(f);
    f("classes", classes), f("train_class", train_class), f("test_class", test_class);
  }
};

// Reads the data into `into`, which must be empty. `run` runs tasks, possibly in parallel. Throws
// Error with file and line, and for more inputs than a net can have.
void read_dense_table(const DataOptions& data, const LibsvmOptions& libsvm, const Runner& run,
                      DenseTable& into);

// Reads sparse examples that a net shall score into `into.test`. A label that is none of the
// classes becomes NaN.
void read_sparse_to_score(const std::string& path, LibsvmOptions libsvm, const Runner& run,
                          const std::vector<std::string>& classes, DenseTable& into);

// What predictions need in addition to the weights of the net.
struct DenseColumns {
  std::vector<std::string> classes;
  std::vector<float> mean, deviation;  // by input
  std::string form;                    // describes the format of the training data

  explicit DenseColumns(const DenseTable& table);
  // Parses the output of text().
  explicit DenseColumns(const std::string& text);
  std::string text() const;
};

// Fills the batches of a net with normalised sparse examples.
class DenseRecords final : public DenseExamples {
 public:
  // `examples` and `classes` must outlive this. Features that `columns` does not have are ignored.
  DenseRecords(const SparseExamples& examples, std::span<const uint8_t> classes,
               const DenseColumns& columns);

 private:
  // Writes an example to position i of the batch `to`. `seed` is only for augmenting images.
  void put(size_t example, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  const SparseExamples& examples_;
  // By input: its mean, 1 / its deviation, and the result of normalising the value 0.
  std::vector<float> mean_, scale_, zeros_;
};

// Presents the table as the data on which a net is trained. `table` must outlive the result.
DenseInput input_of(const DenseTable& table);

}  // namespace hemiola

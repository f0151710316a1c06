// Turns tabular data, such as CSV files, and sparse examples (LIBSVM's format) into inputs of
// Hemiola's built-in neural network. The network is called `dense`, hence the prefix of the names
// here. Each feature is one input, normalised to mean 0 and standard deviation 1 over the training
// data. To keep the inputs from becoming huge, the standard deviation is taken to be at least a
// tenth of the root mean square of the feature's nonzero values.
#pragma once

#include <string>
#include <vector>

#include "data/options.h"
#include "data/tabular/examples.h"
#include "models/dense/dense.h"

namespace hemiola {

// A tabular data set. Its base class has the training and test examples and the names of their
// features. This adds the names of the classes, and the class of each example.
struct DenseTable : NamedExamples {
  Dictionary classes;
  BigArray<uint8_t> train_class, test_class;  // by example

  template <class Fields>  // lists the fields for the cache on disk (data/cache/data_cache.h)
  void fields(Fields& f) {
    NamedExamples::fields(f);
    f("classes", classes), f("train_class", train_class), f("test_class", test_class);
  }
};

// Reads the data into `into`, which must be empty. `data` names the files and their format, and
// `libsvm` has the options for parsing LIBSVM files. `run` executes a batch of tasks, possibly in
// parallel. Throws Error for malformed data, naming the file and the line, and if there are more
// than 65,536 features or 256 classes.
void read_dense_table(const DataOptions& data, const LibsvmOptions& libsvm, const Runner& run,
                      DenseTable& into);

// Reads sparse examples whose classes a trained net is to predict, and stores them in `into.test`.
// Each label becomes its index in `classes`, or NaN if it is none of them.
void read_sparse_to_score(const std::string& path, LibsvmOptions libsvm, const Runner& run,
                          const std::vector<std::string>& classes, DenseTable& into);

// What predictions need in addition to the weights of the net.
struct DenseColumns {
  std::vector<std::string> classes;  // their names
  // For each input, the mean and the standard deviation with which it is normalised.
  std::vector<float> mean, deviation;
  // The names and types of the training file's columns, and which of them is the label, as a text,
  // so that other files can be read in the same way.
  std::string form;

  explicit DenseColumns(const DenseTable& table);
  // Parses the output of text().
  explicit DenseColumns(const std::string& text);
  // Serialises all members.
  std::string text() const;
};

// Fills the input batches of a net with normalised sparse examples (*records*).
class DenseRecords final : public DenseExamples {
 public:
  // `classes` has the class of each example. It and `examples` must outlive this. Features that
  // `columns` does not have are ignored.
  DenseRecords(const SparseExamples& examples, std::span<const uint8_t> classes,
               const DenseColumns& columns);

 private:
  // Writes an example to position i of `to`, the buffer for the network's batch of inputs. `seed`
  // is ignored here; other subclasses of DenseExamples use it to augment images.
  void put(size_t example, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  const SparseExamples& examples_;
  // For each input: its mean, 1 / its standard deviation, and the normalised value of 0.
  std::vector<float> mean_, scale_, zeros_;
};

// Returns the normalised training and test examples in the form that a net is trained on. `table`
// must outlive the result.
DenseInput input_of(const DenseTable& table);

}  // namespace hemiola

// The settings in the [data] section of a job's configuration file, which say what the job trains
// on. Settings that apply to only one format are declared next to the code that parses that format.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "data/files/columns.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// The type of input that a model trains on. `ratings` are users' ratings of items, `examples` are
// sparse feature vectors with labels, and `triples` are the facts (head, relation, tail) of a
// knowledge graph. `text` is a sequence of words, whereas `documents` are bags of words. `numbers`
// are the generated input of a test model that only counts its examples, to show whether updates
// get lost (CountModel).
enum class DataForm : uint8_t { ratings, examples, triples, text, images, numbers, documents };

struct MemoryData;  // training data that the calling program holds in memory

struct DataOptions {
  // The file format. `table` is a CSV file or similar with a label column; `bow` is bags of words.
  enum class Kind : uint8_t { synthetic, ratings, libsvm, triples, text, images, table, bow };
  // Which synthetic data to generate (generated/synthetic.h). `clicks` imitates a log of clicks on
  // advertisements, with one-hot features. `sparse` is binary classification with sparse features,
  // and `lasso` is a regression in which few of the true weights are not 0.
  enum class Generator : uint8_t { ratings, clicks, sparse, lasso, numbers };

  Kind kind = Kind::synthetic;
  Generator generator = Generator::ratings;  // used if `kind` is synthetic
  std::string train, valid, test;            // paths of the training, validation and test files
  std::string source;                  // where to download the files; shown if they are missing
  ColumnNames columns;                 // which column holds what, as in a CSV file
  std::shared_ptr<MemoryData> memory;  // if set, it is used instead of the file `train`
  bool skip_bad = false;               // skip malformed lines instead of failing
  double hold_out = 0.1;               // the fraction held out for testing if there is no test file
  std::string cache = "runs/.packed";  // where parsed data are cached; empty disables caching
  uint32_t memory_mb = 0;              // MiB of cached data in RAM per node; 0: no limit
};

// Registers the fields of `o` as settings that the user can set by name.
void declare(Settings& s, DataOptions& o);

const char* name_of(DataForm form);
// Whether the data that `o` describes are of this type.
bool has_form(const DataOptions& o, DataForm form);
// Whether there is a generator for this type of data.
bool can_be_generated(DataForm form);
// Sets the defaults for `o.kind` and `o.generator`: data are read if the user has given a training
// file, and otherwise generated if possible. The last two arguments say which of these two fields
// the user has set. Such a field is left unchanged.
void choose_source(DataOptions& o, DataForm form, bool kind_is_named, bool generator_is_named);

}  // namespace hemiola

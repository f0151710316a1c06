// The settings of the [data] section, which say what a job trains on. Settings that apply to only
// one format are declared next to its reader.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "data/files/columns.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// The type of input that a model trains on.
enum class DataForm : uint8_t { ratings, examples, triples, text, images, numbers, documents };

struct MemoryData;

struct DataOptions {
  enum class Kind : uint8_t { synthetic, ratings, libsvm, triples, text, images, table, bow };
  enum class Generator : uint8_t { ratings, clicks, sparse, lasso, numbers };

  Kind kind = Kind::synthetic;
  Generator generator = Generator::ratings;  // of synthetic data
  std::string train, valid, test;            // files
  std::string source;                  // where to download the files; shown if they are missing
  ColumnNames columns;                 // of files with columns
  std::shared_ptr<MemoryData> memory;  // if set, it is used instead of the file `train`
  bool skip_bad = false;
  double hold_out = 0.1;               // the fraction held out for testing if there is no test file
  std::string cache = "runs/.packed";  // the folder of data caches; empty disables caching
  uint32_t memory_mb = 0;              // limit on the resident part of caches; 0 for no limit
};

void declare(Settings& s, DataOptions& o);

const char* name_of(DataForm form);
bool has_form(const DataOptions& o, DataForm form);
// Whether there is a generator for this type of data.
bool can_be_generated(DataForm form);
// Sets the defaults for data.kind and data.generator: data are read if a file is named, and
// otherwise generated if possible.
void choose_source(DataOptions& o, DataForm form, bool kind_is_named, bool generator_is_named);

}  // namespace hemiola

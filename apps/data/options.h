// [data]: which data a job learns from. What only one form of them needs stands with its reader.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "data/files/columns.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// What a model learns from.
enum class DataForm : uint8_t { ratings, examples, triples, text, images, numbers, documents };

struct MemoryData;

struct DataOptions {
  enum class Kind : uint8_t { synthetic, ratings, libsvm, triples, text, images, table, bow };
  enum class Generator : uint8_t { ratings, clicks, sparse, lasso, numbers };

  Kind kind = Kind::synthetic;
  Generator generator = Generator::ratings;  // of synthetic data
  std::string train, valid, test;            // files
  std::string source;                        // where they come from, for people
  ColumnNames columns;                       // of files with columns
  std::shared_ptr<MemoryData> memory;        // if set, it stands for the file `train`
  bool skip_bad = false;
  double hold_out = 0.1;  // share of the training data that is tested on when there is no test file
  std::string packed = "runs/.packed";  // folder of packed copies; empty: none are made
  uint32_t memory_mb = 0;               // for packed copies; 0: as much as there is
};

void declare(Settings& s, DataOptions& o);

const char* name_of(DataForm form);
bool has_form(const DataOptions& o, DataForm form);
// Whether such data can be made instead of read.
bool can_be_made(DataForm form);
// Without a word about it, data are read when a file is named, and else made when that is possible.
void choose_source(DataOptions& o, DataForm form, bool kind_is_named, bool generator_is_named);

}  // namespace hemiola

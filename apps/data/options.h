// The settings of a job's [data] section. Those of a single format are declared beside its parser.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "data/files/columns.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

// `examples` are sparse and labelled, `documents` are bags of words, and `numbers` are the input of
// CountModel.
enum class DataForm : uint8_t { ratings, examples, triples, text, images, numbers, documents };

struct MemoryData;

struct DataOptions {
  // The file format. `table` is a CSV file or similar with a label column; `bow` is bags of words.
  enum class Kind : uint8_t { synthetic, ratings, libsvm, triples, text, images, table, bow };
  enum class Generator : uint8_t { ratings, clicks, sparse, lasso, numbers };

  Kind kind = Kind::synthetic;
  Generator generator = Generator::ratings;  // used if `kind` is synthetic
  std::string train, valid, test;
  std::string source;  // where to download the files; shown if they are missing
  ColumnNames columns;
  std::shared_ptr<MemoryData> memory;  // if set, it is used instead of the file `train`
  bool skip_bad = false;               // skip malformed lines instead of failing
  double hold_out = 0.1;               // the fraction held out for testing if there is no test file
  std::string cache = "runs/.packed";  // where parsed data are cached; empty disables caching
  uint32_t memory_mb = 0;              // MiB of cached data in RAM per node; 0: no limit
};

void declare(Settings& s, DataOptions& o);

const char* name_of(DataForm form);
bool has_form(const DataOptions& o, DataForm form);
bool can_be_generated(DataForm form);
// Sets `o.kind` and `o.generator`, unless the user has named them. Data are read if there is a
// training file, and otherwise generated if possible.
void choose_source(DataOptions& o, DataForm form, bool kind_is_named, bool generator_is_named);

}  // namespace hemiola

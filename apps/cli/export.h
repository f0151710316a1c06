// `hemiola export`: converts the tables (parameter matrices) of a saved model to other formats.
#pragma once

#include <ostream>
#include <string>

namespace hemiola {

struct ExportOptions {
  std::string folder;  // the output folder of a training run, or the model's folder in it
  std::string format;  // npy, csv, word2vec, word2vec-binary or safetensors
  std::string table;   // empty: all tables; for word2vec formats only the first
  // The file to write, or a folder if there are several. If empty, `export` in the run's folder.
  std::string out;
};

// Writes a line to `out` for each file. Throws Error.
void export_model(const ExportOptions& options, std::ostream& out);

}  // namespace hemiola

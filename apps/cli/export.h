// `hemiola export`: converts the tables (parameter matrices) of a saved model to other formats.
#pragma once

#include <ostream>
#include <string>

namespace hemiola {

struct ExportOptions {
  std::string folder;  // of a run, or of its model
  std::string format;  // npy, csv, word2vec, word2vec-binary or safetensors
  std::string table;   // empty: all tables; for word2vec formats only the first
  std::string out;     // file, or folder for several; empty: `export` in the run's folder
};

// Writes a line to `out` for each file. Throws Error.
void export_model(const ExportOptions& options, std::ostream& out);

}  // namespace hemiola

// `hemiola export`: converts the tables of a saved model to other formats.
#pragma once

#include <ostream>
#include <string>

namespace hemiola {

struct ExportOptions {
  std::string folder;  // the output folder of a training run, or the model's folder in it
  std::string format;  // npy, csv, word2vec, word2vec-binary or safetensors
  // Empty means all tables except a topic model's working state, or the first for word2vec formats.
  std::string table;
  // A file, or a folder if there are several files. Empty means `export` in the run's folder.
  std::string out;
};

// It may also write the names or ids of the rows (*.names.txt, *.ids.npy) and the standardisation
// of a neural network's inputs (inputs.csv). Throws Error.
void export_model(const ExportOptions& options, std::ostream& out);

}  // namespace hemiola

// `hemiola export`: converts the tables (parameter matrices) of a saved model to other formats.
#pragma once

#include <ostream>
#include <string>

namespace hemiola {

struct ExportOptions {
  std::string folder;  // the output folder of a training run, or the model's folder in it
  std::string format;  // npy, csv, word2vec, word2vec-binary or safetensors
  // The name of the table to export. If it is empty, all tables are exported, except for a topic
  // model's working state, such as the topics of single words. The word2vec formats then get only
  // the first table.
  std::string table;
  // The file to write, or a folder if there are several files. If it is empty, the files go to the
  // subfolder `export` of the run's output folder.
  std::string out;
};

// Writes the files, and prints a line about each to the stream `out`. Beside them it may write the
// names of the rows (*.names.txt) and the means and standard deviations of a neural network's
// inputs (inputs.csv). Throws Error, for example if a table is sparse, which means that it has
// rows only for the ids that occurred and so is not a matrix.
void export_model(const ExportOptions& options, std::ostream& out);

}  // namespace hemiola

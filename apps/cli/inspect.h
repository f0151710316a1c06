// `hemiola inspect`: describes the checkpoints and the saved model in the directory to which a
// training run has written its results.
#pragma once

#include <iosfwd>
#include <string>

namespace hemiola {

struct InspectOptions {
  std::string folder;
  bool fast = false;  // do not verify checksums
};

// Writes a paragraph for each checkpoint and for the model. Returns 1 if the newest checkpoint or
// the model cannot be read or has a wrong checksum, and 0 otherwise. Throws Error if the folder has
// no checkpoint and no model.
int inspect(const InspectOptions& options, std::ostream& out);

}  // namespace hemiola

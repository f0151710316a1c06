// `hemiola inspect`: verifies and describes a run's checkpoints and saved model.
#pragma once

#include <iosfwd>
#include <string>

namespace hemiola {

struct InspectOptions {
  std::string folder;
  bool fast = false;  // do not verify checksums
};

// Returns 1 if the newest checkpoint or the model is unreadable or has a wrong checksum, and
// otherwise 0. Throws Error if the folder has neither.
int inspect(const InspectOptions& options, std::ostream& out);

}  // namespace hemiola

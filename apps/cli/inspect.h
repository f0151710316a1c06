// `hemiola inspect`: describes the checkpoints and the model of a run.
#pragma once

#include <iosfwd>
#include <string>

namespace hemiola {

struct InspectOptions {
  std::string folder;
  bool fast = false;  // do not verify checksums
};

// Writes a paragraph for each. Returns 0 if the newest checkpoint and the model are whole, else 1.
// Throws Error if there are none.
int inspect(const InspectOptions& options, std::ostream& out);

}  // namespace hemiola

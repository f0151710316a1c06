// A table for the user that says how the nodes of a job ended.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

struct NodeEnd {
  uint32_t node = 0;
  int process = 0;
  std::string host;
  std::string how;
  double after = 0;       // seconds since the job was launched
  uint32_t restarts = 0;  // of this node, until then
};

// A headline, and a line for each end in order of nodes and time.
std::string exit_table(std::vector<NodeEnd> ends);

}  // namespace hemiola

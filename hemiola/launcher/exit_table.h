// The list of how each process ended, which is printed after a job in which nodes were killed,
// left, were restarted or failed without ending the job.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

struct NodeEnd {
  uint32_t node = 0;
  int process = 0;  // its process id
  std::string host;
  std::string how;        // such as "done" or "signal 9 (Killed)"
  double after = 0;       // when it ended, in seconds since the job was launched
  uint32_t restarts = 0;  // the number of earlier processes of this node
};

// Keeps only the first end and the latest ones of each node, which may be restarted without limit.
inline constexpr long kMaxEndsPerNode = 5;
void add_end(std::vector<NodeEnd>& ends, const NodeEnd& end);

// A header line and one line per process, sorted by node and then by time.
std::string exit_table(std::vector<NodeEnd> ends);

}  // namespace hemiola

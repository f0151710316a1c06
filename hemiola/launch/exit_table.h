// The table that is printed after a job in which nodes were killed, left the job, were restarted,
// or failed without ending the job. The supervisor (supervisor.h), which is the process that starts
// the nodes, prints it. The table has one line for each process, so a node that was restarted has
// several.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hemiola {

// How and when one process of a node ended.
struct NodeEnd {
  uint32_t node = 0;
  int process = 0;  // its process id
  std::string host;
  std::string how;        // such as "done" or "signal 9 (Killed)"
  double after = 0;       // when it ended, in seconds since the job was launched
  uint32_t restarts = 0;  // the number of earlier processes of this node
};

// A header line and one line per process, sorted by node and then by time.
std::string exit_table(std::vector<NodeEnd> ends);

}  // namespace hemiola

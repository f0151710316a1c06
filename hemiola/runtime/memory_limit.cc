#include "hemiola/runtime/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>

#include "hemiola/core/check.h"
#include "hemiola/core/text/human.h"

namespace hemiola::runtime {

uint64_t memory_of_machine() {
  uint64_t least = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                   static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  // A line for each hierarchy: `4:memory:/job`, or `0::/job` in the second version.
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool first = line.find(":memory:") != line.npos;
    if (!first && !line.starts_with("0::")) continue;
    const std::string root = first ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup";
    const std::string file = first ? "/memory.limit_in_bytes" : "/memory.max";
    // The limits of the groups around it hold too. In a container its own group is the root.
    for (std::string group = line.substr(line.find('/'));; group.resize(group.rfind('/'))) {
      if (group == "/") group.clear();
      uint64_t limit = 0;
      if (std::ifstream(root + group + file) >> limit) least = std::min(least, limit);
      if (group.empty()) break;
    }
  }
  return least;
}

void check_memory(const EngineConfig& config, std::span<const TableSpec> tables, uint64_t memory) {
  if (!config.sync.averages()) return;
  uint64_t model = 0;
  for (const TableSpec& table : tables) {
    model += uint64_t{table.rows} * table.row_length * sizeof(float);
  }
  // The rows of the node, or of each worker, the mean, and messages. Nodes that merge also have
  // the lists of their rounds.
  const AverageRule& rule = config.sync.average.rule;
  const uint64_t times = rule.merges() ? 4 : 2 + uint64_t{config.cluster.workers};
  if (model * times <= memory) return;
  throw Error("under sync.scheme=" + rule.name() + " each node needs " +
              human_bytes(model * times) + " for a model of " + human_bytes(model) +
              ", and may use " + human_bytes(memory) +
              "; sync.scheme=essp(3) spreads the model over the nodes");
}

}  // namespace hemiola::runtime

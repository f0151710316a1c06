#include "hemiola/runtime/node/memory_limit.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string>
#include <vector>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::runtime {
namespace {

constexpr Duration kKernelQueryInterval = milliseconds(50);
// The extra bytes for each row of a sparse table: its id and its entry in an index.
constexpr uint64_t kSparseRowOverhead = 16;

// The bytes that must stay free while the workers finish their blocks and a checkpoint is written.
uint64_t memory_reserve_for(uint64_t limit) {
  return std::clamp(limit / 10, std::min(limit / 3, uint64_t{128} << 20), uint64_t{4} << 30);
}

uint64_t physical_memory() {
  return static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
         static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

// The number after `name` in a file with lines such as "inactive_file 4096".
std::optional<uint64_t> field_in(const std::string& path, const std::string& name) {
  std::ifstream file(path);
  uint64_t number = 0;
  for (std::string word; file >> word;) {
    if (word == name && file >> number) return number;
  }
  return std::nullopt;
}

struct ControlGroup {
  std::string folder;
  bool version_1 = false;
  uint64_t limit = 0;

  // Cached files count as used, but the kernel reclaims them before it kills anything.
  uint64_t free_bytes() const {
    uint64_t used = 0;
    std::ifstream(folder + (version_1 ? "/memory.usage_in_bytes" : "/memory.current")) >> used;
    for (const std::string name : {"active_file", "inactive_file"}) {
      const auto cached = field_in(folder + "/memory.stat", version_1 ? "total_" + name : name);
      used -= std::min(used, cached.value_or(0));
    }
    return limit - std::min(limit, used);
  }
};

// The control groups that limit the memory of a process, which is "self" or a process id.
std::vector<ControlGroup> control_groups_of(const std::string& process) {
  std::vector<ControlGroup> found;
  // The file has a line for each hierarchy: `4:memory:/job` in cgroup v1, or `0::/job` in v2.
  std::ifstream groups("/proc/" + process + "/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const bool is_version_1 = line.find(":memory:") != line.npos;
    if (!is_version_1 && !line.starts_with("0::")) continue;
    const std::string root = is_version_1 ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup";
    const std::string file = is_version_1 ? "/memory.limit_in_bytes" : "/memory.max";
    // The limits of all ancestor groups also apply. Inside a container, the container's group
    // appears as the root.
    for (std::string group = line.substr(line.find('/'));; group.resize(group.rfind('/'))) {
      if (group == "/") group.clear();
      uint64_t limit = 0;
      if (std::ifstream(root + group + file) >> limit && limit < physical_memory()) {
        found.push_back({root + group, is_version_1, limit});
      }
      if (group.empty()) break;
    }
  }
  return found;
}

uint64_t memory_of(const std::string& process) {
  uint64_t least = physical_memory();
  for (const ControlGroup& group : control_groups_of(process)) least = std::min(least, group.limit);
  return least;
}

MemoryWatch::FreeMemory tighter_of(MemoryWatch::FreeMemory a, MemoryWatch::FreeMemory b) {
  return a.bytes + memory_reserve_for(b.limit) <= b.bytes + memory_reserve_for(a.limit) ? a : b;
}

// The kernel does not know of a limit from cluster.memory_mb, so the process compares its own size
// with it. No process can run under a very small limit, which therefore applies only to the rows.
MemoryWatch::FreeMemory tighter_of_own_limit(MemoryWatch::FreeMemory free, uint64_t limit) {
  constexpr uint64_t kSmallestProcess = 100'000'000;
  if (limit < kSmallestProcess) return free;
  const uint64_t used = field_in("/proc/self/status", "RssAnon:").value_or(0) * 1024;
  return tighter_of(free, {limit - std::min(limit, used), limit});
}

uint64_t bytes_of(const TableSpec& table, const Manifest* resumed) {
  const uint64_t row_bytes = table.row_length * sizeof(float);
  if (!table.sparse()) return table.rows * row_bytes;
  if (!resumed) return 0;
  const auto stored = std::ranges::find(resumed->tables, table.name, &StoredTable::name);
  if (stored == resumed->tables.end()) return 0;
  return stored->rows_in_shards() * (row_bytes + kSparseRowOverhead);
}

}  // namespace

uint64_t room_for_rows_in(uint64_t memory) { return memory / 5 * 4; }

uint64_t bytes_of_tables(std::span<const TableSpec> tables, const Manifest* resumed) {
  uint64_t bytes = 0;
  for (const TableSpec& table : tables) bytes += bytes_of(table, resumed);
  return bytes;
}

uint64_t memory_of_machine() { return memory_of("self"); }

uint64_t memory_limit(const EngineConfig& config) {
  const double megabytes = config.cluster.memory_mb;
  return megabytes > 0 ? static_cast<uint64_t>(megabytes * 1e6) : memory_of_machine();
}

uint64_t memory_limit_on_one_machine(const EngineConfig& config) {
  if (config.cluster.memory_mb > 0 || config.cluster.nodes == 1) return memory_limit(config);
  const uint64_t shared = memory_of(std::to_string(::getppid()));
  return std::min(memory_of_machine(), shared / config.cluster.nodes);
}

void check_memory(const EngineConfig& config, std::span<const TableSpec> tables, uint64_t memory) {
  if (!config.sync.averages()) return;
  uint64_t model_bytes = 0;
  for (const TableSpec& table : tables) {
    model_bytes += uint64_t{table.rows} * table.row_length * sizeof(float);
  }
  // A node needs one copy of the model for each worker, one for the mean and one for messages.
  // Under "merge" the workers share one copy, but the node also needs the lists that its rounds
  // use.
  const AverageRule& rule = config.sync.average.rule;
  const uint64_t model_copies = rule.merges() ? 4 : 2 + uint64_t{config.cluster.workers};
  if (model_bytes * model_copies <= memory) return;
  throw Error("under sync.scheme=" + rule.name() + " each node needs " +
                  human_bytes(model_bytes * model_copies) + " for a model of " +
                  human_bytes(model_bytes) + ", but may use only " + human_bytes(memory) +
                  "; sync.scheme=essp(3) spreads the model over the nodes",
              ErrorCode::out_of_memory);
}

void require_room_for_tables(const EngineConfig& config, std::span<const TableSpec> tables,
                             uint32_t copies, const Manifest* resumed, uint64_t memory,
                             uint32_t backed_up_nodes) {
  const TableLoad load{bytes_of_tables(tables, resumed), copies, config.cluster.nodes,
                       room_for_rows_in(memory), backed_up_nodes};
  if (load.fits()) return;
  throw Error("the tables do not fit into memory: " + load.advice(), ErrorCode::out_of_memory);
}

uint64_t TableLoad::bytes_per_node() const {
  return bytes * (std::min(copies, nodes) > 1 ? 1 + backed_up_nodes : 1) / nodes;
}

uint64_t TableLoad::nodes_needed() const {
  const uint64_t all = (bytes + bytes / 10) * copies;
  return std::max<uint64_t>(nodes, all / std::max<uint64_t>(room, 1)) + 1;
}

std::string TableLoad::advice() const {
  if (copies > 1 && backed_up_nodes > 1) {
    return fmt::format(
        "they take {}, and one machine runs most of the {} nodes, so a node elsewhere must keep "
        "the backups of {} of them; it needs {} for rows, but has room for {}; give the machines "
        "similar numbers of nodes, add a machine, or set sync.copies=1",
        human_bytes(bytes), nodes, backed_up_nodes, human_bytes(bytes_per_node()),
        human_bytes(room));
  }
  return fmt::format(
      "they take {}, so with sync.copies={} the job needs at least {} nodes; it has {}, each with "
      "room for {} of rows",
      human_bytes(bytes), copies, nodes_needed(), nodes, human_bytes(room));
}

MemoryWatch::FreeMemory MemoryWatch::query_free_memory() {
  FreeMemory least{physical_memory(), physical_memory()};
  if (const auto kilobytes = field_in("/proc/meminfo", "MemAvailable:")) {
    least.bytes = *kilobytes * 1024;
  }
  for (const ControlGroup& group : control_groups_of("self")) {
    least = tighter_of(least, {group.free_bytes(), group.limit});
  }
  return least;
}

uint64_t spare_memory(uint64_t limit, uint64_t shares) {
  const auto above_reserve = [](MemoryWatch::FreeMemory free) {
    return free.bytes - std::min(free.bytes, memory_reserve_for(free.limit));
  };
  const MemoryWatch::FreeMemory free = MemoryWatch::query_free_memory();
  return std::min(above_reserve(free) / shares, above_reserve(tighter_of_own_limit(free, limit)));
}

MemoryWatch::MemoryWatch(uint64_t limit, FreeMemory (*query)())
    : limit_(limit), query_(query), room_(room_for_rows_in(limit)) {}

uint64_t MemoryWatch::room_now(uint64_t bytes, Instant now) {
  const std::lock_guard lock(mutex_);
  if (query_ && now >= next_estimate_) {
    next_estimate_ = now + seconds(1);
    const FreeMemory free = tighter_of_own_limit(query_(), limit_);
    const uint64_t all = bytes + free.bytes;
    estimated_room_ = std::max(all - std::min(all, memory_reserve_for(free.limit)), limit_ / 10);
  }
  return std::min<uint64_t>(room_, estimated_room_);
}

bool MemoryWatch::runs_short(Rows rows, uint32_t nodes, Instant now) {
  const std::lock_guard lock(mutex_);
  if (!first_bytes_) first_bytes_ = rows.bytes;
  const uint64_t bytes = rows.bytes + rows.incoming_bytes;
  if (is_short_ || bytes <= *first_bytes_ + limit_ / 100) return false;
  // Small tables are not to blame if the machine is full, and more nodes would not help.
  if (query_ && bytes * nodes >= limit_ / 10 && (now >= next_query_ || rows.incoming_bytes > 0)) {
    next_query_ = now + kKernelQueryInterval;
    const FreeMemory free = tighter_of_own_limit(query_(), limit_);
    const uint64_t reserve = memory_reserve_for(free.limit);
    if (free.bytes < reserve + rows.incoming_bytes) {
      is_short_ = true;
      room_ = std::min<uint64_t>(room_, rows.bytes + free.bytes - std::min(free.bytes, reserve));
    }
  }
  if (bytes > room_) is_short_ = true;
  return is_short_;
}

}  // namespace hemiola::runtime

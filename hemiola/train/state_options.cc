#include "hemiola/train/state_options.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/core/check.h"
#include "hemiola/train/room.h"

namespace hemiola {
namespace {

template <class T>
void require_tables(const char* key, const std::map<std::string, T>& map,
                    const std::vector<std::string>& tables, const std::string& model) {
  for (const auto& [name, value] : map) {
    if (std::find(tables.begin(), tables.end(), name) != tables.end()) continue;
    std::string known;
    for (const auto& t : tables) known += (known.empty() ? "`" : ", `") + t + "`";
    throw Error("`" + std::string(key) + "` names `" + name + "`, but the tables of model " +
                model + " are: " + known);
  }
}

// The edges of a topology that a file describes.
std::vector<Edge> edges_for(const std::string& topology) {
  const std::string path = topology.empty() ? "" : parse_topology(topology).path;
  if (path.empty()) return {};
  std::ifstream file(path);
  if (!file) throw Error("cannot read " + path + ", which sync.topology names");
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  return parse_edges(text, path);
}

std::vector<TableOptions> in_partitions(const TableOptions& whole,
                                        const std::vector<RowPartitions>& all) {
  std::vector<TableOptions> tables;
  for (const RowPartitions& pieces : all) {
    TableOptions& table = tables.emplace_back(whole);
    table.rotated = {whole.spec, pieces};
    table.spec = {pieces.name, pieces.count, pieces.rows_in(0) * whole.spec.row_length};
    table.pace = seconds(1);  // a backup is of the whole piece, however little has changed
  }
  return tables;
}

// Rounds of merges in an epoch. With fewer the nodes learn worse.
constexpr uint64_t kLeastRounds = 8, kMostRounds = 1 << 16;

}  // namespace

std::vector<TableOptions> table_options(const Job& job, const Task& task) {
  const SyncOptions& sync = job.sync;
  std::vector<TableOptions> tables;
  std::vector<std::string> names;
  // With more nodes another one wants a row sooner. Two nodes send 1.05 kB for a triple of WN18
  // with clings = 3, and 0.98 kB with 0; 16 nodes send a fourth of the bytes with 3.
  const auto migration_hysteresis = static_cast<uint8_t>(std::min(job.cluster.nodes / 4, 3u));
  for (TableSpec& spec : task.tables()) {
    TableOptions options;
    options.staleness = sync.staleness_of(spec.name);
    options.placement = sync.placement_of(spec.name);
    options.migration_hysteresis = migration_hysteresis;
    options.exact = sync.updates == SyncOptions::Updates::exact;
    options.coding = sync.coding;
    names.push_back(spec.name);
    options.spec = std::move(spec);
    tables.push_back(std::move(options));
  }
  require_tables("sync.tables", sync.tables, names, job.model_name);
  require_tables("sync.placements", sync.placements, names, job.model_name);
  return task.pieces().empty() ? tables : in_partitions(tables.at(0), task.pieces());
}

std::unique_ptr<ReplicaSet> replicas_for(const Job& job, const Task& task, const Place& place,
                                         std::vector<CodecSpeed> speeds) {
  if (!job.sync.averages()) return nullptr;
  check_memory(job, task, memory_of_machine());
  AverageOptions options = job.sync.average;
  options.edges = edges_for(options.topology);
  options.seed = job.seed;
  options.codec_speeds = std::move(speeds);
  if (options.rule.merges()) {
    uint64_t examples = 0;
    for (const BlockSpec& block : task.plan(place.workers()).blocks) examples += block.examples;
    examples /= place.nodes;
    options.merge = task.merge_plan();
    const uint64_t cheap = options.merge.examples > 0 ? examples / options.merge.examples : 0;
    options.merge_rounds = static_cast<uint32_t>(std::clamp(cheap, kLeastRounds, kMostRounds));
    options.merge_after = examples / options.merge_rounds + 1;
  }
  return std::make_unique<ReplicaSet>(task.tables(), place, options);
}

Sampling sampling_of(const Job& job, const Task& task) {
  return Sampling(task.samplers(), *job.sync.sampling, job.seed);
}

}  // namespace hemiola

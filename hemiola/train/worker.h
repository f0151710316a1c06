// What each worker of a job does: it trains on blocks, evaluates, and saves. The same code runs in
// a thread of a real node and in a fiber of the simulator.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "hemiola/core/worker_port.h"
#include "hemiola/report/progress.h"
#include "hemiola/report/summary.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/model_store.h"
#include "hemiola/table/rows/table_set.h"
#include "hemiola/train/shared_state.h"
#include "models/task.h"

namespace hemiola {

// The same on all nodes.
struct RunSettings {
  uint32_t epochs = 1;          // at most, if `open`
  bool open = false;            // ends when the model gets no better, and keeps the best one
  uint32_t evaluate_every = 1;  // 0: only after the last epoch
  uint64_t seed = 1;
  bool fixed_blocks = false;  // each worker always gets the same blocks
  bool blocks_stay = false;   // BlockPlan::stays
  StepCost cost;
  uint32_t throwing_node = 0;  // only this node's workers heed cost.throws_at
  Duration patience;           // for room on a full disk, at the end

  // Epochs count from 0.
  bool is_last(uint32_t epoch) const { return epoch + 1 == epochs; }
  bool evaluates(uint32_t epoch) const {
    return is_last(epoch) || (evaluate_every > 0 && (epoch + 1) % evaluate_every == 0);
  }
};

// A node's measurements outside of its workers; the summary has their sum over all nodes.
struct NodeCounters {
  uint64_t bytes_sent = 0;
  uint64_t messages = 0;
  double cpu_seconds = 0;
};

// Hears how the run goes. Worker 0 calls it.
class RunListener {
 public:
  virtual ~RunListener() = default;
  virtual bool wants_live() = 0;
  virtual void live(const LiveState& state) = 0;
  virtual void epoch(const EpochRecord& record) = 0;
  // At the start of each membership: the epochs that were finished under earlier ones, in order.
  // May repeat epochs that the listener has seen; it must ignore those.
  virtual void done_before(const std::vector<EpochRecord>& records) = 0;
  // Once, after the last epoch. `seconds`: since the start of training.
  virtual void finished(const RunTotals& totals, double seconds) = 0;
  // This node begins to write about so many bytes of the model; 0: it has ended.
  virtual void saving(uint64_t) {}
  virtual void warn(const std::string&) {}
  // Frees the room on the disk that was set aside for the results. False: there is none.
  virtual bool free_reserve() { return false; }
  // The model in the run's folder is that of this epoch. Only in runs of open length.
  virtual void kept(uint32_t) {}
  // After the summary is published, unless another node leads by then.
  virtual void print_result() {}
  // After finished(), when the whole model is on disk.
  virtual void saved(const std::string& folder, uint64_t bytes) = 0;
};

// How a run has ended whose results are on disk.
enum class Concluded : uint8_t { not_yet, early, whole };

// What the workers of a node share under one membership. Must outlive them.
struct NodeShare {
  const Task& task;
  TableSet& tables;
  const RunSettings& settings;
  ReplicaSet* replicas = nullptr;  // if set, these are trained; tables get the model at the end
  std::function<void(uint64_t examples)> was_read;  // as in LoadedTask
  std::function<NodeCounters()> counters;
  RunListener* listener = nullptr;     // only on worker 0's node
  ModelSaver* saver = nullptr;         // set on all nodes or on none
  Checkpoints* checkpoints = nullptr;  // also on all nodes or on none
  // Worker 0 calls it when model and checkpoint are on disk, and the others still stand by to do so
  // in its place. May be unset. Returns and throws as draft_summary().
  std::function<std::function<void()>()> draft;
  Concluded concluded = Concluded::not_yet;  // as this node knows; its first worker writes it

  std::vector<WorkerTotals> earlier;   // of this node's workers, under earlier memberships
  std::optional<uint32_t> first_pass;  // this node's state is that of the start of this pass

  // The same under all memberships, however many workers there are.
  std::shared_ptr<const BlockPlan> plan;
  std::shared_ptr<const BlockPlan> evaluation_plan;  // one block for each evaluation part
  uint64_t examples_per_epoch = 0;
  std::atomic<uint64_t> examples_done{0};  // by this node's workers

  // planned_workers: the job's workers as planned at its start, over all nodes.
  NodeShare(const Task& t, TableSet& tables, const RunSettings& s, uint32_t planned_workers);
};

// A worker whose fingerprint differs from the first one; all should be equal.
std::optional<WorkerId> first_unlike(std::span<const double> prints);

// Returns when the job has ended in any way, or when the membership changes; then it is called
// again. A Error in here ends the job on all nodes. After another exception only this node
// leaves, if the others can continue.
void run_worker(WorkerPort& port, NodeShare& share);

}  // namespace hemiola

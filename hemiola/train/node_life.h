// One node's part of a job, real or simulated. When the membership changes, the node's tables,
// replicas and what its workers share are kept or made again.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/average/leaver.h"
#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/state_machine.h"
#include "hemiola/core/node_core.h"
#include "hemiola/storage/model_store.h"
#include "hemiola/table/leaver.h"
#include "hemiola/table/state_machine.h"
#include "hemiola/train/checkpoint_run.h"
#include "hemiola/train/state_options.h"
#include "hemiola/train/worker.h"
#include "job/job.h"

namespace hemiola {

class NodeLife {
 public:
  // `job` and `loaded` must outlive it. `speeds`: see replicas_for. Makes the tables for the first
  // membership, in which a node's rank is its number.
  NodeLife(const Job& job, const LoadedTask& loaded, const RunSettings& settings,
           const Sampling& sampling, NodeId self, std::vector<CodecSpeed> speeds);

  // Makes the table and average machines of `core`, under each membership.
  void live_in(NodeCore& core);

  NodeShare* share() const { return share_.get(); }

  // How many machines of a node report StateReady.
  static uint32_t state_machines(const Job& job) { return job.sync.averages() ? 2 : 1; }

  // Runs one worker of this node, from JobStarted on.
  void run(WorkerPort& port) { run_worker(port, *share_); }

  // REQUIRES: no worker runs.
  Concluded concluded() const { return share_ ? share_->concluded : concluded_; }

  // Set these before the run, or in `enters`, which is called with the first membership that this
  // node is in. `listener` is called under each membership that this node leads.
  std::function<void(const Membership&)> enters;
  std::function<void(const Member& leader)> follows;  // called with each view
  std::string out;                                    // the model is saved in this folder
  const FileStore* store = &disk();                   // by this
  std::function<RunListener*()> listener;
  std::function<NodeCounters()> counters;
  decltype(NodeShare::draft) draft;
  uint32_t planned_workers;            // the training data are cut for this many; default: all
  const Resumed* resumed = nullptr;    // nullptr: the run does not resume
  Checkpoints* checkpoints = nullptr;  // nullptr: the job writes no checkpoints
  // Finds rows that all nodes have lost; called after each change of the membership. Unset: such
  // rows get their initial values.
  std::function<std::unique_ptr<RowSource>()> lost_rows;
  size_t large_bytes = TableOptions{}.large_bytes;

 private:
  void renew(NodeCore& core, const Membership& membership);
  void leave(NodeCore& core, const Membership& membership, TableRestore restore);
  void make_tables(const Place& place, const Membership& membership = {},
                   const TableHandoverState& before = {});
  void make_share(bool leads);

  const Job& job_;
  const LoadedTask& loaded_;
  RunSettings settings_;
  const Sampling sampling_;
  const NodeId self_;

  Membership membership_;  // the machines work under this membership
  std::unique_ptr<TableSet> tables_;
  std::unique_ptr<ReplicaSet> replicas_;
  std::unique_ptr<RowSource> row_source_;
  std::unique_ptr<ModelSaver> saver_;
  std::unique_ptr<NodeShare> share_;
  std::vector<WorkerTotals> earlier_;  // by worker
  Concluded concluded_ = Concluded::not_yet;
};

}  // namespace hemiola

#include "hemiola/train/node_life.h"

#include <utility>
#include <vector>

namespace hemiola {
namespace {

std::unique_ptr<ModelSaver> saver_for(const Job& job, const std::string& out,
                                      const LoadedTask& loaded, const TableSet& tables,
                                      const FileStore& store) {
  if (!job.train.save) return nullptr;
  return std::make_unique<ModelSaver>(
      out + "/model", manifest_for(job, loaded), data_of(loaded), tables,
      [task = loaded.task.get()](const auto& write) { task->known(write); }, store);
}

}  // namespace

NodeLife::NodeLife(const Job& job, const LoadedTask& loaded, const RunSettings& settings,
                   const Sampling& sampling, NodeId self, std::vector<CodecSpeed> speeds)
    : planned_workers(job.cluster.nodes * job.cluster.workers),
      job_(job),
      loaded_(loaded),
      settings_(settings),
      sampling_(sampling),
      self_(self) {
  if (settings.throwing_node != self.value) settings_.cost.throws_at = 0;
  // A node that joins later has another rank. It makes its tables when it knows its rank.
  const Place place{self, job.cluster.nodes, job.cluster.workers};
  if (self.value < job.cluster.nodes) make_tables(place);
  replicas_ = replicas_for(job, *loaded.task, place, std::move(speeds));
}

void NodeLife::live_in(NodeCore& core) {
  core.on_renew([this, &core](const Membership& membership) { renew(core, membership); });
}

void NodeLife::make_tables(const Place& place, const Membership& membership,
                           const TableHandoverState& before) {
  const uint32_t copies = replicas_ || place.nodes == 1 ? 1 : job_.sync.copies;
  Homes homes{{}, job_.cluster.nodes, membership.begun && !replicas_};
  for (const Member& m : membership.members) homes.nodes.push_back(m.node.value);
  auto options = table_options(job_, *loaded_.task);
  for (TableOptions& table : options) table.large_bytes = large_bytes;
  tables_ = std::make_unique<TableSet>(std::move(options), place, sampling_, copies,
                                       std::move(homes), tables_of(before));
}

void NodeLife::renew(NodeCore& core, const Membership& membership) {
  if (enters && membership_.generation == Generation{0}) enters(membership);
  if (follows) follows(membership.party(0));
  const Place place{NodeId{*membership.seat_of(self_)}, static_cast<uint32_t>(membership.nodes()),
                    job_.cluster.workers, static_cast<uint32_t>(membership.leaving.size())};
  // Until workers have run, all nodes start from the same initial values, or from a checkpoint.
  const bool first = !membership.begun;
  const bool untouched = membership_.members.empty();
  if (!first && checkpoints) checkpoints->hurry();
  TableRestore restore;
  auto* table = static_cast<TableSurvivor*>(core.machine(StateMachineId::table));
  auto* average = dynamic_cast<AverageStateMachine*>(core.machine(StateMachineId::average));
  if (table && !replicas_) restore.handover_state = table->handover_state();
  if (average) average->settle_replicas();
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const Member& m = membership_.party(i);
    const bool here = membership.has(m.node, m.instance);
    restore.now.push_back(here ? std::optional(NodeId{*membership.seat_of(m.node)}) : std::nullopt);
  }
  core.replace(StateMachineId::table, nullptr);
  row_source_ = !first && !replicas_ && lost_rows ? lost_rows() : nullptr;
  restore.lost_rows = row_source_.get();
  core.replace(StateMachineId::average, nullptr);
  if (share_) {
    concluded_ = share_->concluded;
    earlier_ = std::move(share_->earlier);
    auto& tables = earlier_[0].tables.tables;
    tables.resize(tables_->size());
    for (uint32_t t = 0; t < tables.size(); ++t) {
      tables[t].moved_rows += tables_->moves(TableId{t}).moved;
    }
  }
  if (first) earlier_.clear();
  share_.reset();
  saver_.reset();
  bool usable = first && untouched && place.nodes == job_.cluster.nodes;
  for (uint32_t n = 0; n < place.nodes; ++n) usable &= membership.members[n].node == NodeId{n};
  if (!usable) make_tables(place, membership, restore.handover_state);
  if (place.leaves()) return leave(core, membership, std::move(restore));
  auto rows = first || replicas_
                  ? std::make_unique<TableStateMachine>(*tables_)
                  : std::make_unique<TableStateMachine>(*tables_, std::move(restore));
  if (first && resumed && !replicas_) {
    hemiola::restore(resumed->checkpoint, *tables_);
    rows->rows_were_loaded();
  }
  core.replace(StateMachineId::table, std::move(rows));
  if (replicas_) {
    if (first && !untouched) {
      replicas_ = std::make_unique<ReplicaSet>(loaded_.task->tables(), place, replicas_->options());
    }
    replicas_->move_to(place);
    if (!first && untouched) replicas_->set_knows_nothing(true);
    auto made = std::make_unique<AverageStateMachine>(*replicas_, !first);
    if (first && resumed) {
      hemiola::restore(resumed->checkpoint, resumed->plan.what, *replicas_, *made);
    }
    core.replace(StateMachineId::average, std::move(made));
  }
  membership_ = membership;
  make_share(place.self == NodeId{0});
}

// This node leaves: no worker runs here any more.
void NodeLife::leave(NodeCore& core, const Membership& membership, TableRestore restore) {
  if (replicas_) {
    replicas_->move_to(tables_->place());
    core.replace(StateMachineId::table, std::make_unique<TableLeaver>(*tables_));
    core.replace(StateMachineId::average, std::make_unique<AverageLeaver>(*replicas_));
  } else {
    core.replace(StateMachineId::table,
                 std::make_unique<TableLeaver>(*tables_, std::move(restore)));
  }
  membership_ = membership;
}

void NodeLife::make_share(bool leads) {
  share_ = std::make_unique<NodeShare>(*loaded_.task, *tables_, settings_, planned_workers);
  if (!earlier_.empty()) share_->earlier = std::move(earlier_);
  if (!membership_.begun) {
    share_->first_pass = resumed ? resumed->checkpoint.manifest().progress_log.pass() : 0;
  }
  saver_ = saver_for(job_, out, loaded_, *tables_, *store);
  share_->was_read = loaded_.was_read;
  share_->replicas = replicas_.get();
  share_->saver = saver_.get();
  share_->checkpoints = checkpoints;
  share_->counters = counters;
  share_->draft = draft;
  share_->concluded = concluded_;
  if (leads && listener && concluded_ == Concluded::not_yet) share_->listener = listener();
}

}  // namespace hemiola

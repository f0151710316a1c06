#include "hemiola/runtime/node_state.h"

#include <utility>

#include "hemiola/average/leaver.h"
#include "hemiola/average/state_machine.h"
#include "hemiola/runtime/state_note.h"
#include "hemiola/table/leaver.h"

namespace hemiola::runtime {

NodeState::NodeState(const EngineConfig& config, const Declarations& declared, NodeId self,
                     size_t large_bytes, const steps::Tuning& tuning)
    : config_(config),
      declared_(declared),
      self_(self),
      large_bytes_(large_bytes),
      sampling_(declared.samplers(), *config.sync.sampling, config.seed) {
  if (auto options = declared.exact_steps()) {
    options->tuning = tuning;
    steps_ = std::make_unique<steps::NodeSteps>(std::move(*options));
  }
  // A node that joins later has another rank. It makes its tables when it knows that.
  const Place place{self, config.cluster.nodes, config.cluster.workers};
  if (self.value < config.cluster.nodes) make_tables(place);
  replicas_ = declared.make_replicas(place);
}

void NodeState::make_tables(const Place& place, const Membership& membership,
                            const TableHandoverState& before) {
  const uint32_t copies = !trains_tables() || place.nodes == 1 ? 1 : config_.sync.copies;
  Homes homes{{}, config_.cluster.nodes, membership.begun && trains_tables()};
  for (const Member& member : membership.members) homes.nodes.push_back(member.node.value);
  auto options = declared_.table_options();
  for (TableOptions& table : options) table.large_bytes = large_bytes_;
  tables_ = std::make_unique<TableSet>(std::move(options), place, sampling_, copies,
                                       std::move(homes), tables_of(before));
}

void NodeState::end_generation() {
  if (!generation_) return;
  concluded_ = generation_->concluded;
  earlier_ = std::move(generation_->earlier);
  auto& tables = earlier_[0].tables.tables;
  tables.resize(tables_->size());
  for (uint32_t t = 0; t < tables.size(); ++t) {
    tables[t].moved_rows += tables_->moves(TableId{t}).moved;
  }
  generation_.reset();
}

void NodeState::renew(NodeCore& core, const Membership& membership, const Storage& storage,
                      const steps::ClusterLink& cluster) {
  const Place place{NodeId{*membership.position_of(self_)},
                    static_cast<uint32_t>(membership.nodes()), config_.cluster.workers,
                    static_cast<uint32_t>(membership.leaving.size())};
  // Until workers have run, all nodes start from the same initial values or checkpoint.
  const bool first = !membership.begun;
  TableRestore restore;
  auto* table = static_cast<TableSurvivor*>(core.machine(StateMachineId::table));
  auto* average = dynamic_cast<AverageStateMachine*>(core.machine(StateMachineId::average));
  if (table && trains_tables()) restore.handover_state = table->handover_state();
  if (average) average->settle_replicas();
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const Member& member = membership_.party(i);
    restore.now.push_back(membership.has(member.node, member.instance)
                              ? std::optional(NodeId{*membership.position_of(member.node)})
                              : std::nullopt);
  }
  core.replace(StateMachineId::table, nullptr);
  lost_rows_ = !first && trains_tables() && storage.lost_rows ? storage.lost_rows() : nullptr;
  restore.lost_rows = lost_rows_.get();
  core.replace(StateMachineId::average, nullptr);
  core.replace(StateMachineId::steps, nullptr);
  end_generation();
  if (steps_ && first && !steps_->has_model) start_steps(storage.resumed);
  if (first) earlier_.clear();

  bool tables_fit = first && membership_.members.empty() && place.nodes == config_.cluster.nodes;
  for (uint32_t n = 0; n < place.nodes; ++n) tables_fit &= membership.members[n].node == NodeId{n};
  if (!tables_fit) make_tables(place, membership, restore.handover_state);
  if (place.leaves()) {
    membership_ = membership;
    return leave(core, std::move(restore));
  }
  auto rows = first || !trains_tables()
                  ? std::make_unique<TableStateMachine>(*tables_)
                  : std::make_unique<TableStateMachine>(*tables_, std::move(restore));
  if (first && storage.resumed && trains_tables()) {
    restore_tables(storage.resumed->checkpoint, *tables_, storage.resumed->without_stamps);
    rows->rows_were_loaded();
  }
  core.replace(StateMachineId::table, std::move(rows));
  if (replicas_) make_replicas(core, membership, storage.resumed);
  if (steps_) make_steps(core, membership, cluster);
  membership_ = membership;

  generation_ = std::make_unique<NodeGeneration>(*tables_, replicas_.get(), steps_.get());
  earlier_.resize(config_.cluster.workers);
  generation_->earlier = std::exchange(earlier_, {});
  generation_->concluded = concluded_;
}

void NodeState::make_replicas(NodeCore& core, const Membership& membership,
                              const Resumed* resumed) {
  const bool first = !membership.begun, untouched = membership_.members.empty();
  const Place& place = tables_->place();
  if (first && !untouched) {
    replicas_ = std::make_unique<ReplicaSet>(declared_.specs(), place, replicas_->options());
  }
  replicas_->move_to(place);
  if (!first && untouched) replicas_->set_lacks_model(true);
  auto machine = std::make_unique<AverageStateMachine>(*replicas_, !first);
  if (first && resumed)
    restore_replicas(resumed->checkpoint, resumed->plan.what, *replicas_, *machine);
  core.replace(StateMachineId::average, std::move(machine));
}

// The job begins with the program's own initial values, or with those of a checkpoint.
void NodeState::start_steps(const Resumed* resumed) {
  steps_->has_model = true;
  if (!resumed) return;
  StoredProgramState stored = *resumed->checkpoint.program_state();
  steps_->open = decode_state_note(stored.note).open;
  steps_->snapshot = {std::move(stored.bytes), std::move(stored.note), true};
}

void NodeState::make_steps(NodeCore& core, const Membership& membership,
                           const steps::ClusterLink& cluster) {
  std::vector<NodeId> members;
  for (const Member& member : membership.members) members.push_back(member.node);
  core.replace(StateMachineId::steps, std::make_unique<steps::StepStateMachine>(
                                          *steps_, tables_->place().self, members, cluster));
}

// No worker runs here any more. These state machines only hand the node's state to the others.
void NodeState::leave(NodeCore& core, TableRestore restore) {
  if (replicas_) {
    replicas_->move_to(tables_->place());
    core.replace(StateMachineId::table, std::make_unique<TableLeaver>(*tables_));
    core.replace(StateMachineId::average, std::make_unique<AverageLeaver>(*replicas_));
  } else if (steps_) {
    core.replace(StateMachineId::table, std::make_unique<TableLeaver>(*tables_));
  } else {
    core.replace(StateMachineId::table,
                 std::make_unique<TableLeaver>(*tables_, std::move(restore)));
  }
}

}  // namespace hemiola::runtime

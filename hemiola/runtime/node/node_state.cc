#include "hemiola/runtime/node/node_state.h"

#include <algorithm>
#include <utility>

#include "hemiola/average/leaver.h"
#include "hemiola/average/state_machine.h"
#include "hemiola/core/backup_ranks.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {
namespace {

// By default the cache leaves most of a small node's memory to the rows that it owns.
size_t cache_bytes_of(const EngineConfig& config) {
  const size_t bytes = config.sync.cache_bytes();
  if (config.has_named("sync.cache_mb")) return bytes;
  return std::min<size_t>(bytes, memory_limit(config) / 8);
}

Roster roster_of(const Membership& membership, uint32_t first_nodes) {
  Roster roster{.initial_nodes = first_nodes, .generation = membership.generation.value};
  for (const Member& member : membership.members) roster.nodes.push_back(member.node.value);
  roster.backups = backup_ranks(membership.members);
  return roster;
}

std::vector<uint64_t> machine_ids_of(const Membership& membership) {
  std::vector<uint64_t> ids;
  for (size_t position = 0; position < membership.participants(); ++position)
    ids.push_back(membership.participant(position).domain.machine);
  return ids;
}

}  // namespace

NodeState::NodeState(const EngineConfig& config,
                     std::vector<const Declarations*> worker_declarations, NodeId self,
                     size_t large_bytes, const steps::Tuning& tuning, const steps::Host& host,
                     Roster expected)
    : config_(config),
      worker_declarations_(std::move(worker_declarations)),
      declared_(*worker_declarations_[0]),
      self_(self),
      large_bytes_(large_bytes),
      sampling_(declared_.exact_steps() ? std::vector<SamplerSpec>() : declared_.samplers(),
                config.sync.sampling, config.seed) {
  if (auto options = declared_.exact_steps()) {
    options->tuning = tuning;
    options->only_warns = config.cluster.warns_of_mismatch;
    steps_ = std::make_unique<steps::NodeSteps>(std::move(*options), host);
  }
  const Place place{self, config.cluster.nodes, config.cluster.workers};
  std::vector<BorrowedMemory> memory;
  for (const Declarations* declared : worker_declarations_)
    memory.push_back(declared->borrowed_memory());
  replicas_ = declared_.make_replicas(place, std::move(memory));
  // A node that joins later does not know its rank yet, so it makes its tables in renew_tables().
  if (self.value < config.cluster.nodes) {
    expected.initial_nodes = place.nodes;
    make_tables(place, std::move(expected), TableSet::Start::with_job);
  }
}

void NodeState::make_tables(const Place& place, Roster roster, TableSet::Start start) {
  TableSetup setup{declared_.table_options(), sampling_,
                   trains_tables() ? declared_.replication_factor() : 1, cache_bytes_of(config_)};
  // The tables share the limit, so that the pause after a failure does not grow with their number.
  for (TableOptions& table : setup.tables) table.large_bytes = large_bytes_ / setup.tables.size();
  tables_.reset();  // so that the old and the new rows are not in memory at once
  tables_ = std::make_unique<TableSet>(std::move(setup), place, std::move(roster), start);
}

void NodeState::load_borrowed_replicas(const Resumed& resumed) {
  if (!declared_.borrows_replicas() || std::exchange(has_loaded_borrowed_replicas_, true)) return;
  for (const Declarations* declared : worker_declarations_)
    restore_borrowed(resumed.checkpoint, *declared);
}

void NodeState::preload(const Resumed& resumed) {
  HEMIOLA_CHECK(membership_.members.empty());
  load_borrowed_replicas(resumed);
  if (!tables_ || !trains_tables()) return;
  restore_tables(resumed.checkpoint, *tables_);
  preloaded_checkpoint_ = resumed.checkpoint.path();
}

void NodeState::renew_tables(NodeCore& core, const Place& place, const Membership& membership,
                             const Storage& storage) {
  HEMIOLA_CHECK(!core.machine(StateMachineId::table));
  const bool is_new_node = membership_.members.empty();
  const bool recovers = membership.begun && trains_tables();
  Roster roster = roster_of(membership, config_.cluster.nodes);
  bool initial_tables_fit = is_new_node && !membership.begun &&
                            place.nodes == config_.cluster.nodes && membership.leaving.empty() &&
                            roster.generation == Roster{}.generation;
  for (uint32_t n = 0; n < place.nodes; ++n) initial_tables_fit &= roster.nodes[n] == n;
  // The initial tables may have been made before the nodes' machines were known.
  for (NodeId n{0}; initial_tables_fit && tables_->copies() > 1 && n.value < place.nodes; ++n.value)
    initial_tables_fit =
        roster.backups[n.value] == table::backup_node_of(n, place, tables_->roster()).value;
  const std::string checkpoint = storage.resumed ? storage.resumed->checkpoint.path() : "";
  const std::string preloaded = std::exchange(preloaded_checkpoint_, "");
  initial_tables_fit &= preloaded.empty() || preloaded == checkpoint;
  const bool is_loaded = initial_tables_fit && preloaded == checkpoint;
  if (recovers && !is_new_node) {
    tables_->begin_generation(place, std::move(roster));
  } else if (!initial_tables_fit) {
    make_tables(place, std::move(roster),
                recovers ? TableSet::Start::as_joiner : TableSet::Start::with_job);
  }
  if (!membership.begun && storage.resumed && trains_tables() && !place.leaves() && !is_loaded) {
    restore_tables(storage.resumed->checkpoint, *tables_);
  }
  lost_rows_ = recovers && storage.lost_rows ? storage.lost_rows() : nullptr;
  core.replace(StateMachineId::table,
               std::make_unique<TableStateMachine>(*tables_, lost_rows_.get()));
}

void NodeState::end_generation() {
  if (!generation_) return;
  concluded_ = generation_->concluded;
  finished_totals_ = std::move(generation_->earlier_totals);
  auto& tables = finished_totals_[0].tables.tables;
  tables.resize(tables_->size());
  for (uint32_t t = 0; t < tables.size(); ++t) {
    tables[t].moved_rows += tables_->relocations(TableId{t});
  }
  generation_.reset();
}

void NodeState::renew(NodeCore& core, const Membership& membership, const Storage& storage,
                      const steps::ClusterLink& cluster) {
  const Place place{NodeId{*membership.position_of(self_)},
                    static_cast<uint32_t>(membership.nodes()), config_.cluster.workers,
                    static_cast<uint32_t>(membership.leaving.size())};
  // Until workers have run, all nodes start from the same initial values or checkpoint.
  const bool before_training = !membership.begun;
  auto* table = static_cast<TableStateMachine*>(core.machine(StateMachineId::table));
  auto* average = dynamic_cast<AverageStateMachine*>(core.machine(StateMachineId::average));
  if (table && trains_tables()) table->end_generation();
  if (average) average->prepare_handover();
  core.replace(StateMachineId::table, nullptr);
  core.replace(StateMachineId::average, nullptr);
  core.replace(StateMachineId::steps, nullptr);
  step_machine_ = nullptr;
  end_generation();
  if (steps_ && before_training && !steps_->has_model) start_steps(storage.resumed);
  if (before_training) finished_totals_.clear();

  renew_tables(core, place, membership, storage);
  if (place.leaves()) {
    membership_ = membership;
    return leave(core);
  }
  if (replicas_) make_replicas(core, membership, storage.resumed);
  if (steps_) make_steps(core, membership, cluster);
  membership_ = membership;

  generation_ = std::make_unique<NodeGeneration>(*tables_);
  (declared_.borrows_replicas() ? generation_->borrowed_replicas : generation_->replicas) =
      replicas_.get();
  generation_->steps = steps_.get();
  if (steps_ && steps_->rows) generation_->exact_rows = &*steps_->rows;
  generation_->members = membership.members;
  finished_totals_.resize(config_.cluster.workers);
  generation_->earlier_totals = std::exchange(finished_totals_, {});
  generation_->concluded = concluded_;
}

bool NodeState::awaits_model() const {
  return lacks_model() || (steps_ && steps_->is_receiving_state);
}

bool NodeState::lacks_rows() const {
  return steps_ && steps_->rows && !steps_->rows->has_been_filled;
}

bool NodeState::lacks_model() const {
  return steps_ ? !steps_->has_model : replicas_ && replicas_->lacks_model();
}

void NodeState::make_replicas(NodeCore& core, const Membership& membership,
                              const Resumed* resumed) {
  const bool before_training = !membership.begun, is_new_node = membership_.members.empty();
  const Place& place = tables_->place();
  const bool is_borrowed = replicas_->is_borrowed();
  if (before_training && !is_new_node && !is_borrowed) {
    replicas_ = std::make_unique<ReplicaSet>(declared_.specs(), place, replicas_->options());
  }
  replicas_->move_to(place, machine_ids_of(membership));
  if (!before_training && is_new_node) replicas_->on_joining_running_job();
  auto machine = std::make_unique<AverageStateMachine>(*replicas_, !before_training);
  if (before_training && resumed && is_borrowed) load_borrowed_replicas(*resumed);
  if (before_training && resumed && !is_borrowed) {
    restore_replicas(resumed->checkpoint, resumed->plan.scope, *replicas_, *machine);
  }
  core.replace(StateMachineId::average, std::move(machine));
}

void NodeState::start_steps(const Resumed* resumed) {
  steps_->has_model = steps_->knows_job = true;
  steps_->is_newcomer = false;
  if (steps_->rows) {
    steps_->rows->has_been_filled = true;
    const Manifest* const manifest = resumed ? &resumed->checkpoint.manifest() : nullptr;
    steps_->rows->set_origin({resumed ? rows_of(resumed->checkpoint) : nullptr,
                              bytes_of_tables(declared_.specs(), manifest)});
  }
  if (!resumed) return;
  if (resumed->checkpoint.manifest().sequence == 0)
    return restore_borrowed(resumed->checkpoint, declared_);
  const Snapshot stored = resumed->checkpoint.program_state();
  steps_->open = decode_state_note(stored.note).open;
  const Bytes grid = stored.content_of(kGridPart);
  if (steps_->accumulator.is_compressed() && !grid.empty())
    steps_->accumulator.grid().load(grid.span());
}

void NodeState::make_steps(NodeCore& core, const Membership& membership,
                           const steps::ClusterLink& cluster) {
  auto machine = std::make_unique<steps::StepStateMachine>(*steps_, tables_->place().self,
                                                           membership.members, cluster);
  step_machine_ = machine.get();
  core.replace(StateMachineId::steps, std::move(machine));
}

Drain NodeState::drain(std::span<const NodeId> nodes) {
  if (!step_machine_ || !steps_->rows) return Drain::complete;
  std::vector<NodeId> ranks;
  for (const NodeId node : nodes) {
    if (const auto rank = membership_.rank_of(node)) ranks.push_back(NodeId{*rank});
  }
  return step_machine_->drain(ranks);
}

// No worker runs here any more. The state machines only hand the node's state to the others.
void NodeState::leave(NodeCore& core) {
  if (!replicas_) return;
  replicas_->move_to(tables_->place(), machine_ids_of(membership_));
  if (replicas_->is_borrowed()) {  // they are not sent, because the program may be using them
    return core.replace(StateMachineId::average, std::make_unique<AverageStateMachine>(*replicas_));
  }
  core.replace(StateMachineId::average, std::make_unique<AverageLeaver>(*replicas_));
}

}  // namespace hemiola::runtime

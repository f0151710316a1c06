#include "tests/tables/table_survival.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "hemiola/core/backup_ranks.h"
#include "hemiola/table/store/partitioning.h"
#include "hemiola/unstable/kernels/vec.h"
#include "tests/tables/numbered_rows.h"

namespace hemiola::survival {
namespace {

constexpr TableId kTable{0};
constexpr Instant kNoEnd{seconds(600).ns};
constexpr uint32_t kNoOwner = UINT32_MAX;

}  // namespace

// Runs a node's state machine, and treats its notices as the cluster's protocol would.
class SimulatedCluster::Observer : public StateMachine {
 public:
  Observer(SimulatedCluster& cluster, TableSet& tables)
      : cluster_(cluster), machine_(tables), leaves_(tables.place().leaves()) {}

  void on(Event& event, Instant now, Outbox& out) override {
    const auto* notice = std::get_if<Notice>(&event);
    const bool starts = notice && std::holds_alternative<JobStarted>(*notice);
    if (starts && !cluster_.progress_.started) cluster_.note_start();
    if (leaves_ && (starts || cluster_.leavers_released())) return;
    const auto before = static_cast<ptrdiff_t>(out.notices.size());
    machine_.on(event, now, out);
    for (const Outbox::Send& send : out.sends) {
      if (send.body.size() > cluster_.scenario_.max_message_bytes)
        throw Violation("a message is too large");
    }
    out.notices.erase(std::remove_if(out.notices.begin() + before, out.notices.end(),
                                     [&](const Notice& emitted) { return consumes(emitted); }),
                      out.notices.end());
  }
  TableStateMachine& machine() { return machine_; }

 private:
  // Updates Progress, and returns true if the notice must be hidden from the simulator. That counts
  // the StateReady notices, so it must get only the first one of each node.
  bool consumes(const Notice& notice) {
    Progress& progress = cluster_.progress_;
    progress.rebalance_asked |= std::holds_alternative<RebalanceReady>(notice);
    const auto* ready = std::get_if<StateReady>(&notice);
    if (!ready) return false;
    cluster_.rows_lost_ += ready_ ? 0 : ready->rows.lost();
    progress.need_leavers += ready->needs_leaving_nodes;
    progress.need_leavers -= std::exchange(needs_leavers_, ready->needs_leaving_nodes);
    return std::exchange(ready_, true);
  }

  SimulatedCluster& cluster_;
  TableStateMachine machine_;
  const bool leaves_;
  bool ready_ = false;
  bool needs_leavers_ = false;
};

class SimulatedCluster::Worker {
 public:
  Worker(WorkerPort& port, TableSet& tables, SimulatedCluster& cluster, uint32_t cell)
      : port_(port),
        tables_(tables),
        cluster_(cluster),
        scenario_(cluster.scenario()),
        client_(tables, port),
        random_(mix(scenario_.seed, cluster.generation_, cell)),
        cell_(cell) {}

  void run() {
    for (uint32_t clock = 0; clock < scenario_.clocks; ++clock) {
      for (uint32_t i = 0; i < scenario_.calls; ++i) {
        one_call();
        port_.spend(microseconds(static_cast<int64_t>(random_.below(300))));
      }
      if (scenario_.barrier_every != 0 && clock % scenario_.barrier_every == 1) {
        client_->barrier();
      } else {
        client_->tick();
      }
      if (scenario_.secures) secure();
    }
    client_->barrier();
    tables_.pause_copying = false;
    for (int i = 0; i < 8; ++i) {
      port_.sleep(milliseconds(15));
      client_->tick();
    }
    const Instant deadline = port_.now() + seconds(30);
    while (!cluster_.is_at_rest()) {
      if (port_.now() > deadline) throw Violation("the partitions never get all their copies");
      port_.sleep(milliseconds(15));
    }
    client_->barrier();
  }

 private:
  void one_call() {
    std::vector<Key> keys(1 + random_.below(3));
    for (Key& key : keys) key = Key{random_.below(scenario_.rows)};
    const uint64_t kind = random_.below(8);
    if (kind == 0) {
      const Clock first = client_->clock() + static_cast<int32_t>(random_.below(3));
      return client_.intend(kTable, keys, first,
                            first + 1 + static_cast<int32_t>(random_.below(4)));
    }
    if (kind <= 2) return pull(keys);
    if (kind <= 4 && client_.writes_in_place(kTable)) return change(keys);
    push(keys);
  }

  void pull(const std::vector<Key>& keys) {
    std::vector<float> out(keys.size() * scenario_.cells());
    client_.pull(kTable, keys, out);
    for (size_t i = 0; i < keys.size(); ++i) {
      cluster_.check_read(cell_, keys[i], out.data() + i * scenario_.cells());
    }
  }

  void change(const std::vector<Key>& keys) {
    std::vector<float*> rows(keys.size());
    client_.rows(kTable, keys, Access::write, rows);
    for (size_t i = 0; i < keys.size(); ++i) {
      cluster_.check_read(cell_, keys[i], rows[i]);
      const float one = 1;
      vec().add(rows[i] + cell_, &one, 1);
      note_added(keys[i]);
    }
  }

  // A push that throws has changed nothing, so it does not count.
  void push(const std::vector<Key>& keys) {
    std::vector<float> deltas(keys.size() * scenario_.cells());
    for (size_t i = 0; i < keys.size(); ++i) deltas[i * scenario_.cells() + cell_] = 1;
    for (const Key key : keys) ++cluster_.count(cell_, key).in_call;
    client_.push(kTable, keys, deltas);
    for (const Key key : keys) {
      --cluster_.count(cell_, key).in_call;
      note_added(key);
    }
  }

  void note_added(Key key) {
    Count& count = cluster_.count(cell_, key);
    ++count.added;
    if (scenario_.lag < seconds(1e6)) count.when.push_back(port_.now());
  }

  // Requests one safe point at a time. Once it is reached, the updates before it count as secured.
  void secure() {
    if (pending_point_ == 0 && random_.chance(0.5)) {
      const bool wait = random_.chance(0.2);
      pending_point_ = client_->request_safe_point(wait);
      if (wait && client_->safe_point() < pending_point_)
        throw Violation("request_safe_point() returned too soon");
      covered_.clear();
      for (uint32_t k = 0; k < scenario_.rows; ++k) {
        covered_.push_back(cluster_.count(cell_, Key{k}).added);
      }
    }
    if (pending_point_ == 0 || client_->safe_point() < pending_point_) return;
    pending_point_ = 0;
    for (uint32_t k = 0; k < scenario_.rows; ++k)
      cluster_.count(cell_, Key{k}).secured = covered_[k];
  }

  WorkerPort& port_;
  TableSet& tables_;
  SimulatedCluster& cluster_;
  const Scenario& scenario_;
  oracle::NumberedClient client_;
  Random random_;
  uint32_t cell_;
  uint64_t pending_point_ = 0;    // the requested safe point; 0: none
  std::vector<int64_t> covered_;  // by row: what this worker had added before it
};

TableSetup Scenario::make_setup() const {
  TableOptions options = table;
  options.spec = {.name = "storm", .rows = rows, .row_length = cells()};
  if (seed % 2 == 0 && !table.coding.lossy()) {
    options.spec.init = {.kind = Initialiser::Kind::uniform,
                         .a = 8'388'608 + 1'000'000,  // above 2^23, all floats are integers
                         .b = 8'388'608 + 2'000'000,
                         .seed = seed};
  }
  variation.apply(options);
  TableSetup setup = variation.setup({options});
  setup.max_message_bytes = max_message_bytes;
  return setup;
}

SimulatedCluster::SimulatedCluster(Scenario scenario)
    : scenario_(std::move(scenario)),
      setup_(scenario_.make_setup()),
      counts_(size_t{scenario_.cells()} * scenario_.rows),
      initial_values_(size_t{scenario_.rows} * scenario_.cells()) {
  const TableSpec& spec = setup_.tables[0].spec;
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    initialise_row(spec, oracle::key_of(spec, k),
                   {initial_values_.data() + size_t{k} * scenario_.cells(), scenario_.cells()});
  }
  for (uint32_t n = 0; n < scenario_.nodes; ++n) join();
}

// ---- the membership

void SimulatedCluster::join() { rejoin(next_name_); }

void SimulatedCluster::rejoin(uint32_t number) { members_.push_back({next_name_++, number, {}}); }

void SimulatedCluster::leave(uint32_t name) {
  const auto leaver = members_.begin() + rank_of(name);
  if (leaver->tables) leavers_.push_back(std::move(*leaver));
  members_.erase(leaver);
}

ClusterNode& SimulatedCluster::participant(uint32_t position) {
  return position < members_.size() ? members_[position] : leavers_[position - members_.size()];
}

uint32_t SimulatedCluster::rank_of(uint32_t name) const {
  const auto at = std::ranges::find(members_, name, &ClusterNode::name);
  return static_cast<uint32_t>(at - members_.begin());
}

Roster SimulatedCluster::roster() const {
  Roster result{{}, scenario_.nodes, generation_};
  std::vector<Member> located;
  for (const ClusterNode& member : members_) {
    result.nodes.push_back(member.number);
    const uint64_t machine = scenario_.machines.empty() ? 0 : scenario_.machines[member.number];
    located.push_back({.domain = {.machine = machine}});
  }
  result.backups = backup_ranks(located);
  return result;
}

bool SimulatedCluster::is_needed(uint32_t name) const {
  const auto gone = [&](uint32_t n) { return n == name || rank_of(n) == members_.size(); };
  return std::ranges::any_of(
      backup_pairs_, [&](const auto& pair) { return gone(pair.first) && gone(pair.second); });
}

// ---- a generation

// The simulator has no notion of leaving nodes, so they are added as members without workers.
void SimulatedCluster::add_participants(sim::World& world) {
  const uint32_t each = scenario_.workers_per_node;
  Membership membership{Generation{generation_}, {}};
  machines_.clear();
  for (uint32_t position = 0; position < participant_count(); ++position) {
    ClusterNode& node = participant(position);
    const Place place{NodeId{position}, static_cast<uint32_t>(members_.size()), each,
                      static_cast<uint32_t>(leavers_.size())};
    if (node.tables) {
      node.tables->begin_generation(place, roster());
    } else {
      const auto start = generation_ == 1 ? TableSet::Start::with_job : TableSet::Start::as_joiner;
      node.tables = std::make_unique<TableSet>(setup_, place, roster(), start);
    }
    node.tables->pause_copying = scenario_.pauses_copying;
    auto observer = std::make_unique<Observer>(*this, *node.tables);
    machines_.push_back(&observer->machine());
    auto core = std::make_unique<NodeCore>(place.self);
    core->add(StateMachineId::table, std::move(observer));
    world.add_node(std::move(core), [this, &node, each](WorkerPort& port) {
      Worker(port, *node.tables, *this, node.name * each + port.worker().value % each).run();
    });
    membership.members.push_back({place.self, "", place.leaves() ? 0 : each, place.first_worker()});
  }
  world.start_without_cluster(membership, true);
}

SimulatedCluster::GenerationResult SimulatedCluster::run_generation(sim::WorldOptions options,
                                                                    const std::vector<Kill>& kills,
                                                                    Instant end) {
  ++generation_;
  progress_ = {};
  options.deadline = end;
  std::vector<Kill> due = kills;
  sim::World* running_world = nullptr;
  uint32_t events = 0;
  options.after_event = [&] {
    if (++events % 8 == 0) note_bookkeeping(*running_world);
    std::erase_if(due, [&](const Kill& kill) {
      if (running_world->now() < kill.at || (kill.once_started && !progress_.started)) return false;
      failed_at_ = running_world->now();
      running_world->inject(sim::kill(failed_at_, NodeId{rank_of(kill.name)}));
      return true;
    });
  };
  sim::World world(std::move(options));
  running_world = &world;
  add_participants(world);
  const sim::Outcome outcome = world.run();
  note_bookkeeping(world);
  replicated_ = progress_.started && is_replicated();
  if (outcome.finished && scenario_.clocks == 0) check_owned_rows();
  if (setup_.copies == 1) allow_loss_of_rows(world);
  end_generation(world);
  return {outcome.finished, outcome.stuck_reason, outcome.events};
}

// No worker has run yet, so no row is leased out, and a row's exclusive holder is its owner.
void SimulatedCluster::note_start() {
  progress_.started = progress_.balanced = true;
  const TableOptions& table = setup_.tables[0];
  const table::Partitioning partitioning(table.spec);
  const auto homes = table::homes_of(partitioning.count(), members_[0].tables->place(), roster());
  owners_.assign(scenario_.rows, kNoOwner);
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    const Key key = oracle::key_of(table.spec, k);
    for (uint32_t rank = 0; rank < members_.size(); ++rank) {
      if (members_[rank].tables->holding(kTable, key) != TableSet::Holding::exclusive) continue;
      if (std::exchange(owners_[k], rank) == kNoOwner) continue;
      throw Violation(fmt::format("generation {}: row {} has two owners", generation_, k));
    }
    if (table.placement.rotates()) continue;  // its partitions do not stay at their homes
    progress_.balanced &= owners_[k] == homes[partitioning.partition_of(key)].value;
  }
}

uint32_t SimulatedCluster::partitions_owned(uint32_t rank) const {
  const TableSpec& spec = setup_.tables[0].spec;
  const table::Partitioning partitioning(spec);
  std::set<uint32_t> partitions;
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    if (owners_[k] == rank) partitions.insert(partitioning.partition_of(oracle::key_of(spec, k)));
  }
  return static_cast<uint32_t>(partitions.size());
}

bool SimulatedCluster::is_replicated() const {
  return std::ranges::all_of(std::span(machines_).first(members_.size()),
                             &TableStateMachine::is_replicated);
}

bool SimulatedCluster::is_at_rest() const {
  return progress_.rebalance_asked || (progress_.balanced && leavers_released() && is_replicated());
}

void SimulatedCluster::note_bookkeeping(const sim::World& world) {
  final_bookkeeping_ = {};
  for (uint32_t rank = 0; rank < members_.size(); ++rank) {
    if (!world.alive(NodeId{rank})) continue;
    using Bookkeeping = TableStateMachine::Bookkeeping;
    const Bookkeeping now = machines_[rank]->bookkeeping();
    for (const auto count : {&Bookkeeping::log_bytes, &Bookkeeping::directory_entries,
                             &Bookkeeping::retained_partitions}) {
      peak_bookkeeping_.*count = std::max(peak_bookkeeping_.*count, now.*count);
      final_bookkeeping_.*count += now.*count;
    }
  }
}

// The failed node may have lost the updates that were neither secured nor older than the lag.
void SimulatedCluster::allow_loss_of_updates(uint32_t name) {
  for (uint32_t w = 0; w < scenario_.workers_per_node; ++w) {
    for (uint32_t k = 0; k < scenario_.rows; ++k) {
      Count& count = this->count(name * scenario_.workers_per_node + w, Key{k});
      const int64_t older_than_lag = std::ranges::count_if(
          count.when, [&](Instant at) { return at + scenario_.lag < failed_at_; });
      count.may_be_missing =
          std::max(count.may_be_missing, count.added - std::max(older_than_lag, count.secured));
    }
  }
}

// Without backups, the rows of a failed node may lack any update.
void SimulatedCluster::allow_loss_of_rows(const sim::World& world) {
  std::vector<const TableSet*> survivors;
  for (uint32_t rank = 0; rank < members_.size(); ++rank) {
    if (world.alive(NodeId{rank})) survivors.push_back(members_[rank].tables.get());
  }
  if (survivors.size() == members_.size()) return;
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    const Key key = oracle::key_of(setup_.tables[0].spec, k);
    const auto holds = [&](const TableSet* node) {
      return node->holding(kTable, key) == TableSet::Holding::exclusive;
    };
    const bool survives = scenario_.table.placement.rotates()
                              ? std::ranges::any_of(survivors, holds)
                              : owners_[k] != kNoOwner && world.alive(NodeId{owners_[k]});
    if (survives) continue;
    for (uint32_t c = 0; c < scenario_.cells(); ++c) count(c, Key{k}).may_be_missing = 1'000'000;
  }
}

// Removes the nodes that have failed or have left.
void SimulatedCluster::end_generation(const sim::World& world) {
  // Backups move before the workers start, so a generation counts even if they never did.
  if (replicated_) backup_pairs_.clear();
  const std::vector<uint32_t> backups = roster().backups;
  for (size_t rank = 0; rank < members_.size(); ++rank)
    backup_pairs_.emplace_back(members_[rank].name, members_[backups[rank]].name);
  for (Count& count : counts_) count.in_call = 0;
  departed_.clear();
  std::vector<ClusterNode> members, leavers;
  for (uint32_t position = 0; position < participant_count(); ++position) {
    ClusterNode& node = participant(position);
    const bool leaves = position >= members_.size();
    const bool failed = !world.alive(NodeId{position});
    if (failed) allow_loss_of_updates(node.name);
    if (failed || (leaves && leavers_released())) {
      departed_.push_back(std::move(node));
      continue;
    }
    machines_[position]->end_generation();
    (leaves ? leavers : members).push_back(std::move(node));
  }
  members_ = std::move(members);
  leavers_ = std::move(leavers);
  // Simulated time restarts in each generation, so earlier updates are marked as older than the
  // lag.
  for (Count& count : counts_) std::ranges::fill(count.when, Instant{INT64_MIN / 2});
}

void SimulatedCluster::run_until_balanced(const sim::WorldOptions& world) {
  for (int extra = 0; extra <= 1; ++extra) {
    sim::WorldOptions options = world;
    std::erase_if(options.faults, [&](const sim::Fault& fault) {
      return std::max(fault.a, fault.b).value >= participant_count();  // a node that has left since
    });
    const GenerationResult ending = run_generation(std::move(options), {}, kNoEnd);
    if (!ending.finished) {
      throw Violation(fmt::format("generation {} is stuck: {}", generation_, ending.stuck));
    }
    if (!progress_.rebalance_asked) return;
  }
  throw Violation("the generation that RebalanceReady has asked for asks for another");
}

// ---- the checks

// The reader's own cell must contain all its updates that cannot have been lost, and no cell may
// contain more than was added.
void SimulatedCluster::check_read(uint32_t cell, Key row, const float* values) {
  ++reads_;
  for (uint32_t c = 0; c < scenario_.cells(); ++c) {
    const Count& count = this->count(c, row);
    const auto contained = static_cast<int64_t>(values[c] - initial_value(row, c));
    const int64_t most = count.added + count.in_call;
    const int64_t least = c == cell ? std::max<int64_t>(0, count.added - count.may_be_missing) : 0;
    if (contained >= least && contained <= most) continue;
    throw Violation(fmt::format(
        "generation {}: the worker of cell {} reads {} in cell {} of row {}, not {} to {}",
        generation_, cell, contained, c, row.value, least, most));
  }
}

void SimulatedCluster::check_rows(sim::WorldOptions world) {
  scenario_.clocks = 0;
  run_until_balanced(world);
}

void SimulatedCluster::check_owned_rows() {
  std::vector<TableSet*> nodes;
  for (const ClusterNode& member : members_) nodes.push_back(member.tables.get());
  const auto rows = oracle::owned_rows(nodes, kTable, scenario_.rows);
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    for (uint32_t c = 0; c < scenario_.cells(); ++c) {
      const Count& count = this->count(c, Key{k});
      const auto contained = static_cast<int64_t>(rows[k][c] - initial_value(Key{k}, c));
      if (contained >= std::max<int64_t>(0, count.added - count.may_be_missing) &&
          contained <= count.added)
        continue;
      throw Violation(fmt::format(
          "at the end cell {} of row {} holds {}, where {} were added, of which {} may lack", c, k,
          contained, count.added, count.may_be_missing));
    }
  }
  if (!progress_.rebalance_asked) check_backups(rows);
}

// Each row that has changed must have the same values on as many nodes as the table has copies.
void SimulatedCluster::check_backups(const std::vector<std::vector<float>>& rows) const {
  std::map<Key, uint32_t> numbers;
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    numbers[oracle::key_of(setup_.tables[0].spec, k)] = k;
  }
  std::vector<uint32_t> equal_copies(scenario_.rows);
  for (const ClusterNode& member : members_) {
    for (const TableSet::PartitionCopy& copy : member.tables->partition_copies(kTable)) {
      for (uint32_t i = 0; i < copy.view.rows; ++i) {
        const uint32_t k = numbers.at(copy.view.key(i));
        equal_copies[k] += std::ranges::equal(copy.view.row(i), rows[k]) ? 1 : 0;
      }
    }
  }
  const uint32_t wanted = members_[0].tables->copies();
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    const auto initial =
        std::span(initial_values_).subspan(size_t{k} * scenario_.cells(), scenario_.cells());
    if (equal_copies[k] == wanted || std::ranges::equal(rows[k], initial)) continue;
    throw Violation(
        fmt::format("at the end row {} is on {} nodes, not on {}", k, equal_copies[k], wanted));
  }
}

}  // namespace hemiola::survival

#include "tests/tables/table_survival.h"

#include <algorithm>
#include <optional>

#include "hemiola/kernels/vec.h"
#include "hemiola/table/client.h"
#include "hemiola/table/survival/generation.h"

namespace hemiola::survival {
namespace {

constexpr TableId kTable{0};

// Tells the cluster when a push is handled.
class Watched : public StateMachine {
 public:
  Watched(std::unique_ptr<TableStateMachine> machine, SimulatedCluster& cluster,
          uint32_t first_cell, WorkerId first_worker)
      : machine_(std::move(machine)),
        town_(cluster),
        first_cell_(first_cell),
        first_worker_(first_worker) {}

  void on(Event& event, Instant now, Outbox& out) override {
    if (auto* posted = std::get_if<CallPosted>(&event)) {
      const auto& call = static_cast<const TableCall&>(*posted->call);
      if (call.op == TableOp::push) {
        const uint32_t cell = first_cell_ + call.worker.value - first_worker_.value;
        for (const Key key : static_cast<const PushCall&>(call).keys) {
          --town_.count(cell, key).under_way;
        }
      }
    }
    if (const auto* notice = std::get_if<Notice>(&event)) {
      if (std::holds_alternative<JobStarted>(*notice)) town_.has_started();
    }
    machine_->on(event, now, out);
  }
  TableStateMachine& machine() { return *machine_; }

 private:
  std::unique_ptr<TableStateMachine> machine_;
  SimulatedCluster& town_;
  uint32_t first_cell_;
  WorkerId first_worker_;
};

// Tells the cluster when a push is posted.
class WatchedPort : public WorkerPort {
 public:
  WatchedPort(WorkerPort& port, SimulatedCluster& cluster, uint32_t cell)
      : port_(port), town_(cluster), cell_(cell) {}

  WorkerId worker() const override { return port_.worker(); }
  void post(Call& call) override {
    if (static_cast<TableCall&>(call).op == TableOp::push) {
      for (const Key key : static_cast<PushCall&>(call).keys) ++town_.count(cell_, key).under_way;
    }
    port_.post(call);
  }
  void wait(Call& call) override { port_.wait(call); }
  Instant now() override { return port_.now(); }
  void spend(Duration cost) override { port_.spend(cost); }
  void sleep(Duration time) override { port_.sleep(time); }

 private:
  WorkerPort& port_;
  SimulatedCluster& town_;
  uint32_t cell_;
};

class Worker {
 public:
  Worker(WorkerPort& port, TableSet& tables, SimulatedCluster& cluster, uint32_t cell,
         uint64_t seed)
      : port_(port, cluster, cell),
        town_(cluster),
        scenario_(cluster.scenario()),
        client_(tables, port_),
        random_(seed),
        cell_(cell) {}

  void run() {
    for (uint32_t clock = 0; clock < scenario_.clocks; ++clock) {
      for (uint32_t i = 0; i < scenario_.calls; ++i) {
        one_call();
        port_.spend(microseconds(static_cast<int64_t>(random_.below(300))));
      }
      if (scenario_.barrier_every != 0 && clock % scenario_.barrier_every == 1) {
        client_.barrier();
      } else {
        client_.tick();
      }
    }
    client_.barrier();
    for (int i = 0; i < 8; ++i) {
      port_.sleep(milliseconds(15));
      client_.tick();
    }
    client_.await_rows();
    client_.barrier();
  }

 private:
  void one_call() {
    std::vector<Key> keys(1 + random_.below(3));
    for (Key& key : keys) key = Key{static_cast<uint32_t>(random_.below(scenario_.rows))};
    const uint64_t kind = random_.below(8);
    if (kind == 0) {
      const Clock first = client_.clock() + static_cast<int32_t>(random_.below(3));
      return client_.intend(kTable, keys, first,
                            first + 1 + static_cast<int32_t>(random_.below(4)));
    }
    if (kind <= 2) return pull(keys);
    if (kind <= 4) return change(keys);
    push(keys);
  }

  void pull(const std::vector<Key>& keys) {
    std::vector<float> out(keys.size() * scenario_.cells());
    client_.pull(kTable, keys, out);
    for (size_t i = 0; i < keys.size(); ++i) {
      town_.check_read(cell_, keys[i], out.data() + i * scenario_.cells());
    }
  }

  void change(std::vector<Key>& keys) {
    std::vector<float*> rows(keys.size());
    client_.rows(kTable, keys, Access::write, rows);
    for (size_t i = 0; i < keys.size(); ++i) {
      town_.check_read(cell_, keys[i], rows[i]);
      const float one = 1;
      vec().add(rows[i] + cell_, &one, 1);
      town_.added(cell_, keys[i], port_.now());
    }
  }

  void push(const std::vector<Key>& keys) {
    std::vector<float> deltas(keys.size() * scenario_.cells());
    for (size_t i = 0; i < keys.size(); ++i) deltas[i * scenario_.cells() + cell_] = 1;
    for (const Key key : keys) ++town_.count(cell_, key).in_doubt;
    client_.push(kTable, keys, deltas);
    for (const Key key : keys) {
      --town_.count(cell_, key).in_doubt;
      town_.added(cell_, key, port_.now());
    }
  }

  WatchedPort port_;
  SimulatedCluster& town_;
  const Scenario& scenario_;
  Client client_;
  Random random_;
  uint32_t cell_;
};

}  // namespace

std::vector<TableOptions> Scenario::make_tables() const {
  TableOptions storm = table;
  storm.spec = {.name = "storm", .rows = rows, .row_length = cells()};
  if (seed % 2 == 0 && !table.coding.lossy()) {
    storm.spec.init = {.kind = Initialiser::Kind::uniform,
                       .a = 8'388'608 + 1'000'000,  // there, floats are exactly the integers
                       .b = 8'388'608 + 2'000'000,
                       .seed = seed};
  }
  return {storm};
}

SimulatedCluster::SimulatedCluster(Scenario scenario)
    : scenario_(std::move(scenario)),
      counts_(size_t{scenario_.cells()} * scenario_.rows),
      start_(size_t{scenario_.rows} * scenario_.cells()) {
  const auto tables = scenario_.make_tables();
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    initialise_row(tables[0].spec, Key{k},
                   {start_.data() + size_t{k} * scenario_.cells(), scenario_.cells()});
  }
  for (uint32_t n = 0; n < scenario_.nodes; ++n) join(n);
}

void SimulatedCluster::work(WorkerPort& port, TableSet& tables, uint32_t cell) {
  Worker(port, tables, *this, cell, mix(scenario_.seed, generation_, cell)).run();
}

void SimulatedCluster::check_read(uint32_t cell, Key key, const float* row) {
  ++reads_;
  for (uint32_t c = 0; c < scenario_.cells(); ++c) {
    const Count& count = this->count(c, key);
    const auto in = static_cast<int64_t>(row[c] - start(key, c));
    // The node's loop may note a push before its worker does.
    const int64_t most = count.added + count.in_doubt;
    const int64_t least = c == cell ? std::max<int64_t>(0, count.added - count.may_lack) : 0;
    if (in >= least && in <= most) continue;
    throw Violation("generation " + std::to_string(generation_) + ": the worker of cell " +
                    std::to_string(cell) + " reads " + std::to_string(in) + " in cell " +
                    std::to_string(c) + " of row " + std::to_string(key.value) + ", not " +
                    std::to_string(least) + " to " + std::to_string(most));
  }
}

uint32_t SimulatedCluster::rank_of(uint32_t name) const {
  const auto at = std::find_if(present_nodes_.begin(), present_nodes_.end(),
                               [&](const ClusterNode& c) { return c.name == name; });
  return static_cast<uint32_t>(at - present_nodes_.begin());
}

bool SimulatedCluster::is_needed(uint32_t name) const {
  const auto dead = [&](uint32_t n) { return n == name || rank_of(n) == present_nodes_.size(); };
  for (const auto& ring : rings_) {
    for (size_t n = 0; n < ring.size(); ++n) {
      if (dead(ring[n]) && dead(ring[(n + 1) % ring.size()])) return true;
    }
  }
  return false;
}

SimulatedCluster::Ending SimulatedCluster::run_generation(sim::WorldOptions options,
                                                          const std::vector<Kill>& kills,
                                                          Instant end) {
  ++generation_;
  const auto nodes = static_cast<uint32_t>(present_nodes_.size());
  const uint32_t each = scenario_.workers_per_node;
  const bool first = generation_ == 1;
  started_ = false;
  options.deadline = end;
  sets_.clear();
  std::vector<TableStateMachine*> machines;
  Homes homes{{}, scenario_.nodes, !first};
  for (const ClusterNode& node_state : present_nodes_) homes.nodes.push_back(node_state.name);
  for (uint32_t rank = 0; rank < nodes; ++rank) {
    const Place place{NodeId{rank}, nodes, each};
    sets_.push_back(std::make_unique<TableSet>(scenario_.make_tables(), place, Sampling{},
                                               scenario_.copies, homes,
                                               tables_of(present_nodes_[rank].handover_state)));
  }
  std::vector<Kill> due = kills;
  sim::World* running = nullptr;
  uint32_t events = 0;
  options.after_event = [&] {
    if (++events % 8 == 0) count_remembered(machines, *running, most_);
    std::erase_if(due, [&](const Kill& kill) {
      if (running->now() < kill.at || (kill.once_started && !started_)) return false;
      sim::Fault fault;
      fault.kind = sim::Fault::Kind::kill;
      fault.at = running->now();
      fault.a = NodeId{rank_of(kill.name)};
      running->inject(fault);
      failed_at_ = fault.at;
      return true;
    });
  };
  sim::World world(std::move(options));
  running = &world;
  Membership membership{Generation{static_cast<uint32_t>(generation_)}, {}};
  for (uint32_t rank = 0; rank < nodes; ++rank) {
    ClusterNode& node_state = present_nodes_[rank];
    TableSet& tables = *sets_[rank];
    auto machine =
        first
            ? std::make_unique<TableStateMachine>(tables)
            : std::make_unique<TableStateMachine>(
                  tables, TableRestore{std::move(node_state.handover_state), ranks_now_, nullptr});
    machines.push_back(machine.get());
    auto core = std::make_unique<NodeCore>(NodeId{rank});
    const uint32_t first_cell = node_state.name * each;
    const WorkerId first_worker = tables.place().first_worker();
    core->add(StateMachineId::table,
              std::make_unique<Watched>(std::move(machine), *this, first_cell, first_worker));
    world.add_node(std::move(core), [&tables, first_cell, first_worker, this](WorkerPort& port) {
      work(port, tables, first_cell + port.worker().value - first_worker.value);
    });
    membership.members.push_back({NodeId{rank}, "", each, first_worker});
  }
  world.start_without_cluster(membership, true);
  const sim::Outcome outcome = world.run();
  left_ = {};
  count_remembered(machines, world, left_);
  whole_ = started_ && std::ranges::all_of(machines, &TableStateMachine::whole_backups);
  moving_ = started_ && std::ranges::any_of(sets_, &TableSet::any_due);
  if (scenario_.copies == 1) count_lost_rows(machines, world);
  settle(world, machines);
  return {outcome.finished, outcome.stuck_reason, outcome.events};
}

void SimulatedCluster::count_remembered(const std::vector<TableStateMachine*>& machines,
                                        sim::World& world,
                                        TableStateMachine::Remembered& most) const {
  for (uint32_t n = 0; n < machines.size(); ++n) {
    if (!world.alive(NodeId{n})) continue;
    const auto now = machines[n]->remembered();
    most.units = std::max(most.units, now.units);
    most.journal_bytes = std::max(most.journal_bytes, now.journal_bytes);
    most.migrations = std::max(most.migrations, now.migrations);
  }
}

// The node's last updates may be lost.
void SimulatedCluster::count_out(uint32_t name, Instant failed_at) {
  for (uint32_t w = 0; w < scenario_.workers_per_node; ++w) {
    for (uint32_t k = 0; k < scenario_.rows; ++k) {
      Count& count = this->count(name * scenario_.workers_per_node + w, Key{k});
      const auto old = std::count_if(count.when.begin(), count.when.end(),
                                     [&](Instant at) { return at + scenario_.lag < failed_at; });
      count.may_lack = std::max(count.may_lack, count.added - old);
    }
  }
}

// Rows that no survivor has may lack any update.
void SimulatedCluster::count_lost_rows(const std::vector<TableStateMachine*>& machines,
                                       sim::World& world) {
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    bool here = false;
    for (uint32_t n = 0; n < machines.size(); ++n) {
      here |= world.alive(NodeId{n}) && sets_[n]->rows(kTable).owns(Key{k});
    }
    for (uint32_t c = 0; c < scenario_.cells() && !here; ++c) count(c, Key{k}).may_lack = 1'000'000;
  }
}

// Decides which updates of each survivor must be there from now on, and takes its handover state.
// Updates of failed nodes may be lost.
void SimulatedCluster::settle(sim::World& world, const std::vector<TableStateMachine*>& machines) {
  const uint32_t each = scenario_.workers_per_node;
  std::vector<ClusterNode> left;
  if (started_ || generation_ == 1) {
    if (whole_) rings_.clear();
    rings_.emplace_back();
    for (const ClusterNode& node_state : present_nodes_) rings_.back().push_back(node_state.name);
  }
  ranks_now_.assign(present_nodes_.size(), std::nullopt);
  for (uint32_t rank = 0; rank < machines.size(); ++rank) {
    ClusterNode& node_state = present_nodes_[rank];
    const bool lives = world.alive(NodeId{rank});
    lost_ +=
        machines[rank]->rows_recovered().initial + machines[rank]->rows_recovered().from_checkpoint;
    for (uint32_t w = 0; w < each; ++w) {
      for (uint32_t k = 0; k < scenario_.rows; ++k) {
        Count& count = this->count(node_state.name * each + w, Key{k});
        count.added -= std::exchange(count.under_way, 0);
        // An interrupted push may have arrived in part.
        count.added += count.in_doubt;
        count.may_lack += std::exchange(count.in_doubt, 0);
        if (lives) std::fill(count.when.begin(), count.when.end(), Instant{INT64_MIN / 2});
      }
    }
    if (!lives) count_out(node_state.name, failed_at_);
    if (!lives) continue;
    node_state.handover_state = machines[rank]->handover_state();
    ranks_now_[rank] = NodeId{static_cast<uint32_t>(left.size())};
    left.push_back(std::move(node_state));
  }
  present_nodes_ = std::move(left);
}

void SimulatedCluster::check_rows(sim::WorldOptions world) {
  scenario_.clocks = 0;
  const Ending rest = run_generation(std::move(world), {}, Instant{seconds(600).ns});
  if (!rest.finished) throw Violation("stuck at the end: " + rest.stuck);
  for (uint32_t k = 0; k < scenario_.rows; ++k) {
    const Key key{k};
    const float* row = nullptr;
    for (const ClusterNode& node_state : present_nodes_) {
      const Rows& rows = *node_state.handover_state.generations.back()->tables[0];
      if (!rows.owns(key)) continue;
      if (row != nullptr) throw Violation("row " + std::to_string(k) + " has two owners");
      row = rows.adapts() ? rows.row_slots().value(rows.row_slots().find(key)) : rows.owned(key);
    }
    if (row == nullptr) throw Violation("row " + std::to_string(k) + " has no owner");
    for (uint32_t c = 0; c < scenario_.cells(); ++c) {
      const Count& count = this->count(c, key);
      const auto in = static_cast<int64_t>(row[c] - start(key, c));
      const int64_t least = std::max<int64_t>(0, count.added - count.may_lack);
      if (in >= least && in <= count.added) continue;
      throw Violation("at the end cell " + std::to_string(c) + " of row " + std::to_string(k) +
                      " holds " + std::to_string(in) + ", where " + std::to_string(count.added) +
                      " were added, of which " + std::to_string(count.may_lack) + " may lack");
    }
  }
}

}  // namespace hemiola::survival

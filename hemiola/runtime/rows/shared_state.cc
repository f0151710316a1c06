#include "hemiola/runtime/rows/shared_state.h"

#include <algorithm>
#include <utility>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/core/finite.h"
#include "hemiola/runtime/rows/table_parameters.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola::runtime {
namespace {

class SharedTables final : public SharedState {
 public:
  SharedTables(TableSet& tables, const Declarations& declared, WorkerPort& port,
               const StepCost& cost, std::function<void(size_t)> after_step)
      : declared_(declared),
        port_(port),
        clocks_unknown_(tables.ticks_send_no_messages()),
        client_(tables, port),
        params_(client_, port, cost, std::move(after_step)) {}

  Parameters& training() override { return params_; }
  Parameters& evaluation() override { return params_; }
  Client* client() override { return &client_; }
  void barrier() override {
    if (client_.tables().size() > 0) return client_.barrier();
    const Instant start = port_.now();
    client_.barrier();
    idle_ = idle_ + (port_.now() - start);
  }
  void run_hooks(Hook::When when) override {
    for (const DeclaredHook& hook : declared_.hooks()) {
      for (uint32_t round = 0; hook.when == when && round < hook.rounds; ++round) {
        hook.action({when, round, port_.worker().value, client_.tables().place().workers()},
                    params_);
        barrier();
      }
    }
  }
  void begin_pass(uint32_t pass) override { client_.begin_pass(pass); }
  void end_pass() override {
    barrier();
    run_hooks(Hook::When::epoch);
    gathered_ = false;
  }
  uint64_t request_safe_point(bool wait) override { return client_.request_safe_point(wait); }
  uint64_t safe_point() const override { return client_.safe_point(); }
  void gather() override {
    if (!std::exchange(gathered_, true)) run_hooks(Hook::When::save);
  }
  void copy_model_to_tables() override { gather(); }
  void require_finite_model() override {
    HEMIOLA_CHECK(gathered_);
    const TableSet& tables = client_.tables();
    for (TableId table{0}; table.value < tables.model_table_count(); ++table.value) {
      for (const PartitionView& partition : tables.owned_partitions(table)) {
        for (uint32_t i = 0; i < partition.rows; ++i) require_finite(partition.row(i));
      }
    }
  }

  std::vector<TableStats> stats() const override {
    std::vector<TableStats> all = client_.stats();
    // Staleness cannot be measured when the other workers' clocks are unknown.
    for (TableStats& table : std::span(all).first(clocks_unknown_ ? all.size() : 0))
      table.staleness = {};
    return all;
  }
  Duration waited() const override {
    Duration sum = idle_;
    for (const TableStats& t : client_.stats()) sum = sum + t.wait_rows + t.wait_clock;
    return sum;
  }
  Duration averaged() const override { return {}; }
  Duration stalled() const override { return params_.stalled(); }

 private:
  const Declarations& declared_;
  WorkerPort& port_;
  const bool clocks_unknown_;
  bool gathered_ = false;  // whether the model was gathered since the last pass
  Duration idle_;          // at barriers, if there is no table whose statistics count that time
  Client client_;
  TableParameters params_;
};

LocalTables tables_in(float* replica, const ReplicaLayout& layout) {
  std::vector<Parameters::Direct> rows;
  for (uint32_t t = 0; t < layout.tables().size(); ++t) {
    rows.push_back({replica + layout.table_at(TableId{t}), layout.stride(TableId{t})});
  }
  return {layout.tables(), rows};
}

class ReplicaParameters final : public LocalParameters {
 public:
  ReplicaParameters(LocalTables& tables, const Declarations& declared, uint64_t seed,
                    WorkerPort& port, const StepCost& cost, std::function<void(size_t)> after_step)
      : LocalParameters(tables, declared.samplers(), seed),
        port_(port),
        cost_injector_(port, cost, std::move(after_step)) {}

  void step(size_t examples) override {
    cost_injector_.step(examples);
    unreported_ += examples;
    if (unreported_ < step_.examples_until_next_call && port_.now() - last_report_ < kShortStep)
      return;
    step_.examples = std::exchange(unreported_, 0);
    averaged_ = averaged_ + timed(step_);
    last_report_ = port_.now();
    delays_.add(step_.delay);
  }

  template <class C>
  Duration timed(C& call) {
    const Instant start = port_.now();
    call.done.store(0, std::memory_order_relaxed);
    port_.call(call);
    return port_.now() - start;
  }

  Duration averaged() const { return averaged_; }
  const DelayHistogram& delays() const { return delays_; }
  Duration stalled() const { return cost_injector_.stalled(); }

 private:
  // A call to the event loop costs about 2 us, so under "merge" several short steps are reported in
  // one call.
  static constexpr Duration kShortStep = microseconds(200);

  uint64_t unreported_ = 0;  // examples processed since the last report
  Instant last_report_;
  WorkerPort& port_;
  StepCostInjector cost_injector_;
  StepCall step_;
  Duration averaged_;
  DelayHistogram delays_;
};

class SharedReplicas final : public SharedState {
 public:
  SharedReplicas(ReplicaSet& replicas, TableSet& tables, const Declarations& declared,
                 WorkerPort& port, const StepCost& cost, std::function<void(size_t)> after_step)
      : replicas_(replicas),
        tables_(tables),
        port_(port),
        own_(tables_in(replicas.of(port.worker()).rows(), replicas.layout())),
        mean_(tables_in(replicas.mean(), replicas.layout())),
        training_(own_, declared, seed(0), port, cost, std::move(after_step)),
        evaluation_(mean_) {}

  Parameters& training() override { return training_; }
  Parameters& evaluation() override { return evaluation_; }
  void barrier() override { idle_ = idle_ + training_.timed(idle_call_); }
  void begin_pass(uint32_t pass) override {
    if (pass > 0) training_.reseed(seed(pass));
  }
  void end_pass() override {
    barrier();
    averaging_ = averaging_ + training_.timed(mean_call_);
  }

  void require_finite_model() override {
    require_finite({replicas_.mean(), replicas_.layout().floats()});
  }

  void copy_model_to_tables() override {
    if (port_.worker() != replicas_.place().first_worker()) return;
    for (TableId table{0}; table.value < tables_.size(); ++table.value) {
      const uint32_t values = tables_.model_spec(table).values();
      for (const PartitionView& partition : tables_.owned_partitions(table)) {
        for (uint32_t i = 0; i < partition.rows; ++i) {
          std::copy_n(mean_.row(table, partition.key(i)).data(), values, partition.row(i).data());
        }
      }
    }
  }

  std::vector<TableStats> stats() const override { return std::vector<TableStats>(tables_.size()); }
  Duration waited() const override { return averaged() + idle_; }
  Duration averaged() const override { return training_.averaged() + averaging_; }
  Duration stalled() const override { return training_.stalled(); }
  Spread spread() const override { return {mean_call_.distance2, mean_call_.norm2}; }
  std::optional<uint64_t> fingerprint() const override {
    if (replicas_.options().rule.kind != AverageRule::Kind::allreduce) return {};
    return mean_call_.fingerprint;
  }
  DelayHistogram delays() const override { return training_.delays(); }
  std::map<std::string, uint64_t> rounds() const override { return mean_call_.reasons; }

 private:
  uint64_t seed(uint32_t pass) const {
    const uint64_t worker_seed = mix(replicas_.options().seed, port_.worker().value, 0x5a3);
    return pass == 0 ? worker_seed : mix(worker_seed, pass);
  }

  ReplicaSet& replicas_;
  TableSet& tables_;
  WorkerPort& port_;
  LocalTables own_, mean_;
  ReplicaParameters training_;
  LocalParameters evaluation_;
  IdleCall idle_call_;
  MeanCall mean_call_;
  Duration idle_, averaging_;
};

}  // namespace

std::unique_ptr<SharedState> make_shared_state(TableSet& tables, ReplicaSet* replicas,
                                               const Declarations& declared, WorkerPort& port,
                                               const StepCost& cost,
                                               std::function<void(size_t)> after_step) {
  if (!replicas)
    return std::make_unique<SharedTables>(tables, declared, port, cost, std::move(after_step));
  return std::make_unique<SharedReplicas>(*replicas, tables, declared, port, cost,
                                          std::move(after_step));
}

}  // namespace hemiola::runtime

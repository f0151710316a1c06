// A simulated job of exact or local steps on machines with unequal speeds and links. A test lets it
// run for a while, changes the fleet, and looks at how long the steps take.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"

namespace hemiola::test {

inline constexpr double kMegabit = 125e3;  // bytes per second

struct FleetMachine {
  double speed = 1;
  double up = 1000 * kMegabit, down = 1000 * kMegabit;
  Duration latency = microseconds(50);  // its part of one way
  uint32_t nodes = 1;
  double warm_up_seconds = 0;  // of each process, before it asks to be admitted
  bool is_launchers = false;
  uint32_t most_at_once = 1;  // the job promises equal bits unless a machine has more
  bool comes_later = false;   // see UnequalFleet::add(); such machines must be the last
};

// What a program is about to do.
enum class FleetWork { micro_batch, update, loading, saving };

struct FleetJob {
  std::vector<FleetMachine> machines;
  size_t values = 50'000;
  uint32_t micro_batches = 16;
  double micro_batch_seconds = 0.05;  // at speed 1
  double call_seconds = 0;            // in addition, however many micro-batches the call has
  double noise = 0.1;                 // see ComputerModel::spread
  std::string scheme = {};
  std::vector<std::string> settings = {};
  steps::Tuning tuning = {};
  transfer::Options transfer = {};
  uint64_t seed = 1;
  bool has_table = false;        // a "step" is then a pass over `micro_batches` blocks
  uint32_t evaluates_every = 0;  // steps; that takes 15 s
  uint32_t sums_every = 0;       // steps; a collective operation
  uint32_t epoch_steps = 0;      // if set, the last step of each epoch has one micro-batch
  size_t ballast_bytes = 0;      // of the state, besides the values
  // It may spend time, or throw to crash the process.
  std::function<void(Run&, size_t machine, FleetWork)> before_work = [](Run&, size_t, FleetWork) {};
  ClusterSabotage sabotage = ClusterSabotage::none;
  bool is_verbose = false;
  std::function<void(Run&)> declare = [](Run&) {};  // in a job with steps
};

class UnequalFleet {
 public:
  // The methods below suspend `script` while the job runs. The job ends when it returns.
  static void run(FleetJob job, const std::function<void(UnequalFleet&)>& script);

  // Returns the mean seconds of a step, over at least that many seconds and steps.
  double measure(double seconds = 30, uint64_t steps = 20);
  uint64_t steps_in(double seconds);
  void settle() { measure(60, 40); }

  // Machines are named by their index. Their processes are started again whenever they end.
  void add(size_t machine) { is_there_[machine] = true; }
  void lose(size_t machine);
  void ask_to_leave(size_t machine);
  void set_bandwidth(size_t machine, double bytes_per_second);
  void cut_off(size_t machine, Duration span);  // it is silent, and continues afterwards
  void lose_store(Duration span, Duration unnoticed = {}) {
    world_->inject(sim::store_outage(world_->now(), span, unnoticed));
  }
  void slow_down(size_t machine, double factor, Duration span);

  Instant now() const { return world_->now(); }
  bool takes_part(size_t machine) const;
  uint32_t generation() const { return world_->membership_in_store().generation.value; }
  uint64_t computed_by(size_t machine) const { return computed_[machine]; }  // micro-batches
  double longest_step() const;  // in the last measure()
  std::vector<MachineJudged> verdicts;
  bool has_stopped = false;  // gracefully
  // Of the model after each exact step. All nodes must agree on it.
  std::map<uint64_t, uint64_t> hashes;

 private:
  explicit UnequalFleet(FleetJob job);

  Config config();
  sim::WorldOptions world_options();
  std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>> start_process(NodeId node);
  void train(Run& run, size_t machine);
  void train_table(Run& run, size_t machine);
  void evaluate_if_due(Run& run, uint64_t step) const;
  void after_event();

  const FleetJob job_;
  std::vector<size_t> machine_of_;  // by node
  uint32_t first_nodes_ = 0;
  std::vector<bool> is_there_;
  std::vector<uint64_t> computed_;
  runtime::NodeSetup setup_;
  std::vector<Instant> step_ends_;  // on the first node to get there
  size_t first_measured_ = 0;
  Instant next_restarts_;
  std::function<bool()> is_done_waiting_;
  std::function<void()> resume_script_, suspend_script_;
  std::list<std::unique_ptr<runtime::SimulatedNode>> processes_;
  std::optional<sim::World> world_;  // declared last, so it is destroyed before the processes
};

}  // namespace hemiola::test

// hemiola::simulate(): runs a program on modelled computers and a modelled network, in virtual
// time. The program, the runtime and the protocols are the same as in a real run.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <list>
#include <map>
#include <set>

#include "hemiola/average/groups/messages.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/core/exit_status.h"
#include "hemiola/run.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"

namespace hemiola::runtime {
namespace {

struct NodeFault {
  Instant at;
  uint32_t node;
  bool kills;
};

const char* name_of_fault(const NodeSetup& setup, bool kills) {
  return kills ? setup.fault_name("--kill", "simulation.kills")
               : setup.fault_name("--restart", "simulation.restarts");
}

// Returns the kills and restarts in order of time. At equal times a restart comes first, so its
// kill must have a strictly earlier time.
std::vector<NodeFault> node_faults(const NodeSetup& setup) {
  const Simulation& simulation = setup.config.simulation;
  const uint32_t nodes = setup.settings.nodes();
  std::vector<NodeFault> faults;
  for (const auto& [node, at] : simulation.restarts)
    faults.push_back({{seconds(at).ns}, node, false});
  for (const auto& [node, at] : simulation.kills) faults.push_back({{seconds(at).ns}, node, true});
  std::ranges::stable_sort(faults, {}, [](const NodeFault& fault) { return fault.at.ns; });
  std::vector<bool> alive(nodes, true);
  for (const NodeFault& fault : faults) {
    const std::string prefix =
        fmt::format("{} names node {}", name_of_fault(setup, fault.kills), fault.node);
    if (fault.node >= nodes) {
      throw Error(fmt::format("{}, but the nodes are 0 to {}", prefix, nodes - 1));
    }
    if (alive[fault.node] != fault.kills) {
      throw Error(fmt::format("{}, which is {} at that time; add {} with an earlier time", prefix,
                              fault.kills ? "not running" : "already running",
                              name_of_fault(setup, !fault.kills)));
    }
    alive[fault.node] = !fault.kills;
  }
  return faults;
}

// The size that a message of a miniature would have in the model that it stands for.
size_t full_size(const Simulation::Miniature& miniature, Kind kind, size_t bytes) {
  const auto scaled = [bytes](size_t header, double scale) {
    if (bytes <= header) return bytes;
    return header + static_cast<size_t>(static_cast<double>(bytes - header) * scale);
  };
  // Some kinds of message may or may not carry model values. Up to this size they are assumed to
  // carry none, and are not scaled.
  constexpr size_t kWithoutValues = 64;
  switch (kind) {
    case Kind::partial_sum:
    case Kind::summed_chunk:
      return scaled(0, miniature.dense_scale);
    case Kind::chunk_part:
    case Kind::chunk_mean:
      return scaled(sizeof(ChunkHead), miniature.dense_scale);
    case Kind::propose:
    case Kind::accept:
      return bytes <= kWithoutValues ? bytes : scaled(sizeof(PeerHead), miniature.dense_scale);
    case Kind::mix:
      return scaled(sizeof(PeerHead), miniature.dense_scale);
    case Kind::block:
    case Kind::block_delta:
    case Kind::block_mean:
      return scaled(sizeof(GroupHead), miniature.dense_scale);
    case Kind::table_frame:
    case Kind::table_chunk:
      return scaled(kWithoutValues, miniature.row_scale);
    default:
      return bytes;
  }
}

// In the simulator, heartbeats queue behind other messages. Those may take minutes to send if the
// link is slow, or if they are the scaled-up messages of a miniature.
void disable_failure_detection(ClusterOptions& cluster) {
  cluster.on_silence = OnSilence::wait;
  cluster.heartbeat = seconds(1000);
  cluster.silence_warn = cluster.silence_limit = cluster.hang_limit = seconds(1e6);
}

bool has_valid_numbers(const Simulation& simulation) {
  const auto is_time = [](double time) { return time >= 0; };
  const auto is_factor = [](double factor) { return factor > 0; };
  return std::ranges::all_of(
             std::array{simulation.ns_per_example, simulation.latency, simulation.jitter,
                        simulation.seconds_per_message, simulation.ns_per_byte.value_or(0)},
             is_time) &&
         std::ranges::all_of(
             std::array{simulation.bytes_per_second, simulation.miniature.dense_scale,
                        simulation.miniature.row_scale},
             is_factor) &&
         std::ranges::all_of(simulation.speeds, is_factor);
}

sim::WorldOptions world_options(const NodeSetup& setup) {
  const Simulation& simulation = setup.config.simulation;
  if (!has_valid_numbers(simulation)) {
    throw Error("the times of a simulation must not be negative, and its speeds must be above 0");
  }
  if (simulation.speeds.size() > setup.settings.nodes()) {
    throw Error(fmt::format("{} names node {}, but the nodes are 0 to {}",
                            setup.fault_name("--slow-node", "simulation.speeds"),
                            simulation.speeds.size() - 1, setup.settings.nodes() - 1));
  }
  sim::WorldOptions options;
  options.seed = setup.settings.seed();
  options.hashes_messages = false;
  options.membership_store = setup.settings.survives();
  options.network.latency = seconds(simulation.latency);
  options.network.jitter = seconds(simulation.jitter);
  options.network.nic_bytes_per_second = simulation.bytes_per_second;
  // This is the cost of packing rows, sending them through the socket and merging them.
  if (setup.settings.rotates() || setup.settings.merges()) options.loop_ns_per_byte = 1;
  options.loop_ns_per_byte = simulation.ns_per_byte.value_or(options.loop_ns_per_byte);
  options.loop_cost_per_message = nanoseconds(std::llround(1e9 * simulation.seconds_per_message));
  if (simulation.miniature.dense_scale != 1 || simulation.miniature.row_scale != 1) {
    options.modelled_size = std::bind_front(full_size, simulation.miniature);
  }
  options.on_departure = simulation.on_message;
  options.computer.spread = simulation.spread;
  options.computer.speeds = simulation.speeds;
  if (simulation.power_cut_at > 0) options.deadline = Instant{seconds(simulation.power_cut_at).ns};
  options.log = [&events = *setup.events](Instant, NodeId, Level level, std::string_view line) {
    events.log(level, line);
  };
  return options;
}

std::string utilisation_text(const sim::World& world, Duration span) {
  const auto nodes = static_cast<uint32_t>(world.nodes());
  const auto describe = [&](const char* what, const auto& busy) {
    double sum = 0;
    uint32_t busiest = 0;
    for (uint32_t n = 0; n < nodes; ++n) {
      sum += busy(NodeId{n}).seconds();
      if (busy(NodeId{n}) > busy(NodeId{busiest})) busiest = n;
    }
    return fmt::format("{} {:.0f} % of the time, node {} {:.0f} %", what,
                       100 * sum / nodes / span.seconds(), busiest,
                       100 * busy(NodeId{busiest}).seconds() / span.seconds());
  };
  return fmt::format(
      "{}; {}; {}\n",
      describe("event loops were busy", [&](NodeId n) { return world.counters(n).loop_busy; }),
      describe("network cards sent", [&](NodeId n) { return world.network().sending(n); }),
      describe("received", [&](NodeId n) { return world.network().receiving(n); }));
}

class Simulator {
 public:
  Simulator(const NodeSetup& setup, std::function<void(Run&)> work)
      : setup_(setup), work_(std::move(work)), faults_(node_faults(setup)) {}

  Result run() {
    sim::WorldOptions options = world_options(setup_);
    options.create_process = [this](NodeId node) { return start_process(node); };
    options.after_event = [this] { after_event(); };
    world_.emplace(std::move(options));
    for (NodeId node{0}; node.value < setup_.settings.nodes(); ++node.value) {
      auto [core, serve] = start_process(node);
      world_->add_node(std::move(core), std::move(serve));
    }
    for (const NodeFault& fault : faults_) {
      const NodeId node{fault.node};
      world_->inject(fault.kills ? sim::kill(fault.at, node) : sim::restart(fault.at, node));
    }
    const sim::Outcome outcome = world_->run();
    if (outcome.finished) warn_of_ineffective_faults(outcome);
    return conclude(outcome);
  }

 private:
  using Process = std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>>;

  Instant now() const { return world_ ? world_->now() : ended_at_; }

  Process start_process(NodeId id) {
    const bool is_restart = processes_.size() >= setup_.settings.nodes();
    ClusterOptions cluster = simulated_cluster(setup_.engine(), id, processes_.size() + 1);
    instances_[id] = cluster.instance;
    steps::Tuning tuning;
    const Simulation& simulation = setup_.config.simulation;
    const bool is_miniature = simulation.miniature.chunk_values > 0;
    if (is_miniature) tuning.chunk_values = simulation.miniature.chunk_values;
    if (faults_.empty() && (is_miniature || simulation.tolerates_silence)) {
      disable_failure_detection(cluster);
    }
    SimulatedNode& process = processes_.emplace_back(
        setup_, work_,
        SimulatedNode::Options{.cluster = std::move(cluster),
                               .counters =
                                   [this, id] {
                                     const sim::NodeCounters& counters = world_->counters(id);
                                     return NodeCounters{counters.bytes_sent,
                                                         counters.messages_sent, 0};
                                   },
                               .now = setup_.config.writes_files ? [this] { return now(); }
                                                                 : std::function<Instant()>(),
                               .attachment = {.flags = setup_.flags,
                                              .joins_later = is_restart,
                                              .before_summary = [this] { report_utilisation(); },
                                              .steps = tuning}});
    // All nodes share this process's memory, so they could use the same replica by mistake. The
    // replica of a killed process stays allocated, because its program is unwound only when the
    // simulation ends.
    for (const auto& worker : process.node().workers())
      worker->declared.claim_replica_memory(replicas_);
    return {process.take_core(), [&process](WorkerPort& port) { process.serve(port); }};
  }

  void report_utilisation() {
    if (!world_ || setup_.settings.nodes() == 1 || std::exchange(has_reported_, true)) return;
    setup_.events->text(utilisation_text(*world_, world_->now() - Instant{}));
  }

  // Processes that wait for admission would otherwise wait until the deadline.
  void end_if_no_member_is_left() {
    const std::vector<Member>& members = world_->membership_in_store().members;
    const auto is_alive = [this](const Member& member) {
      return world_->alive(member.node) && instances_.at(member.node) == member.instance;
    };
    if (faults_.empty() || members.empty() || std::ranges::any_of(members, is_alive)) return;
    if (std::exchange(has_lost_all_members_, true)) return;
    for (const auto& [node, instance] : instances_) {
      if (world_->alive(node)) world_->inject(sim::kill(world_->now(), node));
    }
  }

  void after_event() {
    end_if_no_member_is_left();
    if (setup_.config.cancel.stop_requested()) throw Error("cancelled", ErrorCode::job_failed);
    if (setup_.config.stop.stop_requested() && !std::exchange(asked_to_stop_, true)) {
      for (NodeId node{0}; node.value < world_->nodes(); ++node.value) {
        world_->inject(sim::leave(world_->now(), node));
      }
    }
    // A job begins only when all its nodes have met. So a node that is killed before that is
    // started again, as the supervisor would do.
    if (!setup_.settings.survives() || world_->membership_in_store().generation > Generation{0}) {
      return;
    }
    for (const NodeFault& fault : faults_) {
      if (!fault.kills || world_->alive(NodeId{fault.node})) continue;
      world_->inject(sim::restart(world_->now(), NodeId{fault.node}));
      restarted_.insert(fault.node);
    }
  }

  // The user would otherwise assume that the result reflects these faults.
  void warn_of_ineffective_faults(const sim::Outcome& outcome) const {
    EventStream& events = *setup_.events;
    for (const uint32_t node : restarted_) {
      events.log(
          Level::warning,
          fmt::format(
              "{} hit node {} before all nodes had connected, so it was restarted immediately, as "
              "the launcher would do; choose a later time to make it fail during training",
              name_of_fault(setup_, true), node));
    }
    for (const NodeFault& fault : faults_) {
      if (fault.at <= outcome.end) continue;
      events.log(
          Level::warning,
          fmt::format("{} of node {} had no effect, because the job had already ended at {}us",
                      name_of_fault(setup_, fault.kills), fault.node, outcome.end.ns / 1000));
    }
    const bool throwing_node_is_member =
        !setup_.settings.survives() ||
        world_->membership_in_store().has(NodeId{setup_.flags.faults.throwing_node});
    if (outcome.over.ok && throwing_node_is_member) warn_of_unreached_throw(setup_);
  }

  bool is_any_node_alive() const {
    for (NodeId node{0}; node.value < world_->nodes(); ++node.value) {
      if (world_->alive(node)) return true;
    }
    return false;
  }

  Result conclude(const sim::Outcome& outcome) {
    JobOver over = outcome.over;
    const double power_cut = setup_.config.simulation.power_cut_at;
    if (!outcome.finished && power_cut > 0) {
      over = {.reason = "all nodes lost power", .code = ErrorCode::unavailable};
    } else if (!outcome.finished && is_any_node_alive()) {
      over = {.reason = "the simulation is stuck: " + outcome.stuck_reason};
    } else if (!outcome.finished || (!over.ok && over.reason.empty())) {
      over = {.reason =
                  "all nodes were killed, which ends a simulation even if one would be "
                  "restarted later; let at least one node be in the job at all times",
              .code = ErrorCode::state_lost};
    }
    ended_at_ = world_->now();
    world_.reset();
    // The job's results may already be on disk, even if the job failed afterwards.
    const auto has_results = [&](SimulatedNode& process) { return process.node().outcome({}).ok; };
    const auto with_results = std::ranges::find_if(processes_, has_results);
    if (with_results != processes_.end()) over = with_results->node().outcome(over);
    std::optional<Result> result;
    for (SimulatedNode& process : processes_) {
      JobOver own = over;
      // With `left` set, conclude() publishes nothing.
      own.left = with_results != processes_.end() || !outcome.finished;
      process.node().conclude(own);
      process.node().close(over);
      if (has_results(process)) result = process.node().workers()[0]->result;
    }
    if (job_finished(over) && result) return *result;
    for (SimulatedNode& process : processes_) {
      for (const auto& worker : process.node().workers()) rethrow_unless_error(worker->failure);
    }
    throw error_of_outcome(over);
  }

  const NodeSetup& setup_;
  const std::function<void(Run&)> work_;
  const std::vector<NodeFault> faults_;
  std::set<const float*> replicas_;
  std::set<uint32_t> restarted_;
  std::map<NodeId, uint64_t> instances_;  // of the newest processes
  Instant ended_at_;
  bool asked_to_stop_ = false, has_reported_ = false, has_lost_all_members_ = false;
  std::list<SimulatedNode> processes_;  // including those that were killed
  std::optional<sim::World> world_;     // must be destroyed before `processes_`
};

}  // namespace
}  // namespace hemiola::runtime

namespace hemiola {

Result simulate(const Config& config, const Program& program) {
  runtime::NodeSetup setup = runtime::setup_of(config);
  const std::optional<RunFolder> folder = runtime::choose_run(setup, /*simulated=*/true);
  if (folder) runtime::announce_folder(setup);
  if (program.prepare) {
    program.prepare({.resumed_from = setup.flags.resume.path,
                     .events = setup.events,
                     .memory_bytes = runtime::memory_limit(setup.engine()),
                     .folder = setup.flags.run_folder});
    if (const auto revised = program.revise_settings ? program.revise_settings() : std::nullopt) {
      runtime::revise_settings(setup, *revised);
    }
  }
  const Simulation::Miniature& miniature = config.simulation.miniature;
  Chunking& chunking = setup.settings.config().sync.average.chunking;
  if (miniature.chunk_values > 0) chunking.values = miniature.chunk_values;
  return runtime::Simulator(setup, program.work).run();
}

Result simulate(const Config& config, const std::function<void(Run&)>& work) {
  return simulate(config, Program{{}, work});
}

}  // namespace hemiola

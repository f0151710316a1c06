#include "tests/swarm/swarm.h"

#include <algorithm>
#include <cstdio>
#include <list>
#include <stdexcept>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"
#include "tests/swarm/swarm_copying.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_watch.h"
#include "trainer/trainer.h"

namespace hemiola::swarm {
namespace {

constexpr uint64_t kMeasureEvery = 16;
constexpr double kNsPerCountedExample = 2e6;
// The time that one worker needs for a pass over the data. It makes a job last for seconds, as its
// faults do.
constexpr double kNsPerPass = 8e9;
constexpr Duration kJoinTimeout = seconds(30);
// The updates that a node's workers made within this time before its failure may be lost.
constexpr Duration kUpdateLossWindow = seconds(1);

// After all nodes have failed, the store loses their membership within this time.
constexpr Duration kMaxStoreLossDelay = seconds(8);

// No node is left that could continue the job, so nothing more can be checked.
struct NoNodeLeft {};

class TrialRun {
 public:
  TrialRun(const Trial& trial, const Job& job, const LoadedTask& task)
      : trial_(trial),
        job_(job),
        task_(task),
        watch_(trial.epochs, examples()),
        setup_(runtime::setup_of(config())),
        random_(mix(trial.seed, 0x737761726d)) {
    if (trial.is_counting()) ledger_ = std::make_unique<Ledger>();
  }

  Outcome run();

 private:
  uint64_t examples() const {
    if (trial_.copying) return kCopyingExamples;
    return task_.task->plan(trial_.nodes * trial_.workers).examples();
  }
  Config config();

  using CoreAndMain = std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>>;
  CoreAndMain create_process(NodeId node);
  std::function<void(Run&)> program_of(WatchedProcess& process);
  bool trusts_rows(const WatchedProcess& reader) const;
  void check_row(const WatchedProcess& reader, Key row, const float* values);
  Ledger::Presence presence(const WatchedProcess& writer, const WatchedProcess& reader) const;
  bool membership_is_stable() const;
  ClusterOptions cluster_options(const WatchedProcess& process) const;
  void after_event();
  bool may_kill(NodeId victim) const;
  bool may_leave(NodeId node) const;
  bool job_can_finish() const;
  std::vector<sim::Fault> schedule_faults();
  void maybe_inject_fault();
  void advance_total_failure();
  void check_stored_membership();
  void require_quorum(const Membership& before, const Membership& after);
  void schedule_restart(NodeId node);
  void measure_bookkeeping();
  void track_migration();
  void record_failure();
  void advance_machine_failure();

  const Trial& trial_;
  const Job& job_;
  const LoadedTask& task_;
  Watch watch_;
  const runtime::NodeSetup setup_;
  Random random_;
  std::unique_ptr<Ledger> ledger_;  // only in a counting job, where each process has its own task
  // One for each process. Those of failed nodes are kept until the simulation ends.
  std::list<runtime::SimulatedNode> simulated_nodes_;
  std::unique_ptr<sim::World> world_;
  std::vector<sim::Fault> pending_exits_;  // pending kills and requests to leave; the next is last
  Instant last_fault_;                     // all planned faults have ended by this time
  uint32_t change_faults_left_ = 0;
  // The stages of the failure of all nodes (Trial::all_fail_at).
  enum class TotalFailure : uint8_t { none, pending, one_node_left, all_failed };
  TotalFailure total_failure_ = TotalFailure::none;
  Membership last_stored_;                   // the membership in the store at the last check
  NodeId last_killed_;                       // when all nodes fail: the last one to be killed
  NodeId first_restarted_;                   // and the first one to be restarted
  std::map<NodeId, Instant> machine_kills_;  // empty until machine 0 begins to fail
  uint64_t events_ = 0;
  // The memberships since all rows last had two copies. On one machine each forms a ring, in which
  // the next node has the backups of a node's rows.
  std::map<Generation, Membership> rings_;
  Outcome outcome_;
};

Config TrialRun::config() {
  const double ns_per_example =
      trial_.scale() * (trial_.is_counting() ? kNsPerCountedExample : kNsPerPass / examples());
  return config_for(job_, {.writes_files = false,
                           .output = {.quiet = true, .log = nullptr},
                           .listener = [this](const RunEvent& event) { watch_.on_event(event); },
                           .faults = {.throwing_node = trial_.throwing_node,
                                      .throwing_step = trial_.throwing_step},
                           .simulation = {.ns_per_example = ns_per_example}});
}

ClusterOptions TrialRun::cluster_options(const WatchedProcess& process) const {
  ClusterOptions o = runtime::simulated_cluster(setup_.engine(), process.node, process.instance);
  o.allow_row_reset = true;  // the oracles decide whether a loss could have been avoided
  o.join_timeout = kJoinTimeout;
  o.sabotage = trial_.sabotage;
  if (!trial_.machines.empty() && !trial_.hides_machines)
    o.domain.machine = trial_.machines[process.node.value];
  o.admits_all = true;
  if (trial_.large_job_heartbeats) o.max_nodes_always_alert = 2;
  return o;
}

TrialRun::CoreAndMain TrialRun::create_process(NodeId node) {
  WatchedProcess& process = watch_.add_process(node);
  runtime::SimulatedNode::Options options{
      .cluster = cluster_options(process),
      .attachment = {.flags = setup_.flags, .joins_later = process.instance > trial_.nodes}};
  if (trial_.has_large_tables()) options.attachment.large_bytes = 64;
  auto& simulated = simulated_nodes_.emplace_back(setup_, program_of(process), std::move(options));
  auto core = simulated.take_core();
  core->add(StateMachineId::link, watch_.make_listener(process));
  return {std::move(core), [this, &simulated, &process](WorkerPort& port) {
            // At the copying level a worker skips an assigned block that another one still holds,
            // so the program itself reports to the Watch which blocks it processes.
            if (trial_.copying) return simulated.serve(port);
            watch_.run(port, process,
                       [&simulated](WorkerPort& recording) { simulated.serve(recording); });
          }};
}

std::function<void(Run&)> TrialRun::program_of(WatchedProcess& process) {
  const ProgramContext context{trial_, watch_, process};
  if (!ledger_ && trial_.copying) return [context](Run& run) { learn_by_copying(run, context); };
  if (!ledger_) return [this](Run& run) { train(run, job_, task_); };
  // A program may take a last step while the world is destroyed.
  const auto now = [this] { return world_ ? world_->now() : Instant{}; };
  const CountHooks hooks{
      static_cast<uint32_t>(process.instance - 1), now,
      [this, &process](Key row, const float* values) { check_row(process, row, values); },
      [this, &process] { return trusts_rows(process); }};
  if (trial_.copying) {
    return [=, this](Run& run) { count_by_copying(run, context, *ledger_, hooks); };
  }
  const auto task = std::make_shared<LoadedTask>(nullptr, count_task(ledger_.get(), hooks));
  return [this, task](Run& run) { train(run, job_, *task); };
}

// A process that was killed or has ended can still call this while the simulator unwinds its
// program.
bool TrialRun::trusts_rows(const WatchedProcess& reader) const {
  return watch_.rows_lost() == 0 && !reader.killed_at && !reader.over;
}

Ledger::Presence TrialRun::presence(const WatchedProcess& writer,
                                    const WatchedProcess& reader) const {
  if (writer.killed_at) return Ledger::Presence::failed;
  if (writer.left) return Ledger::Presence::member;  // it must have handed over all its updates
  const bool active = !writer.over && Watch::is_member(writer, reader.membership);
  return active ? Ledger::Presence::member : Ledger::Presence::unknown;
}

void TrialRun::check_row(const WatchedProcess& reader, Key row, const float* values) {
  if (!trusts_rows(reader)) return;
  for (const auto& writer : watch_.processes()) {
    const auto cell = static_cast<uint32_t>(writer->instance - 1);
    if (cell >= kCountedProcesses) break;
    const Instant durable_before{writer->killed_at ? (*writer->killed_at).ns - kUpdateLossWindow.ns
                                                   : 0};
    const std::string error =
        ledger_->check(cell, row, values[cell], presence(*writer, reader), durable_before);
    if (!error.empty()) watch_.report_error(error);
  }
  ++outcome_.rows_checked;
}

// Whether all members of the latest membership are running and have started their workers in its
// generation.
bool TrialRun::membership_is_stable() const {
  const Membership& membership = world_->membership_in_store();
  return std::all_of(membership.members.begin(), membership.members.end(), [&](const Member& m) {
    const WatchedProcess& process = watch_.latest_process(m.node);
    return process.instance == m.instance && world_->alive(m.node) && !process.over &&
           process.started_under == membership.generation;
  });
}

// A node may be killed if another running member of the latest membership has the job's state.
bool TrialRun::may_kill(NodeId victim) const {
  const Membership& membership = world_->membership_in_store();
  for (const Member& m : membership.members) {
    const WatchedProcess& process = watch_.latest_process(m.node);
    if (m.node == victim || process.instance != m.instance) continue;
    if (world_->alive(m.node) && !process.over && process.started) return true;
  }
  return false;
}

// A node may leave if another running member has the job's state and has not been asked to leave.
bool TrialRun::may_leave(NodeId node) const {
  for (const Member& m : world_->membership_in_store().members) {
    const WatchedProcess& process = watch_.latest_process(m.node);
    if (m.node == node || process.instance != m.instance || process.asked_to_leave) continue;
    if (world_->alive(m.node) && !process.over && process.started) return true;
  }
  return false;
}

// Whether the job has finished, or can still be continued or started from scratch.
bool TrialRun::job_can_finish() const {
  const Membership& membership = world_->membership_in_store();
  if (watch_.finished() || total_failure_ == TotalFailure::all_failed) return true;
  if (membership.members.empty())
    return !watch_.any_node_exited_for_good() || watch_.any_trained_process_runs();
  for (const Member& m : membership.members) {
    const WatchedProcess& process = watch_.latest_process(m.node);
    if (process.instance == m.instance && world_->alive(m.node) && !process.over) return true;
  }
  return false;
}

void TrialRun::schedule_restart(NodeId node) {
  if (trial_.restart_delay == Duration{}) return;
  const auto jitter = random_.below(static_cast<uint64_t>(trial_.restart_delay.ns));
  const Duration pause = trial_.restart_delay + Duration{static_cast<int64_t>(jitter)};
  ++outcome_.faults[sim::Fault::Kind::restart];
  world_->inject(sim::restart(world_->now() + pause, node));
}

// Kills and restarts all nodes, in stages. The simulation would end if no node were running, so the
// last one is killed only after a new process, which knows nothing of the job, has started.
void TrialRun::advance_total_failure() {
  const Instant now = world_->now();
  const auto kill_now = [&](NodeId node) {
    ++outcome_.faults[sim::Fault::Kind::kill];
    watch_.latest_process(node).killed_at = now;
    world_->inject(sim::kill(now, node));
  };
  const auto within = [&](Duration limit) {
    return now + Duration{static_cast<int64_t>(random_.below(static_cast<uint64_t>(limit.ns)))};
  };
  if (watch_.finished()) {
    total_failure_ = TotalFailure::none;
  } else if (total_failure_ == TotalFailure::pending && now >= *trial_.all_fail_at) {
    total_failure_ = TotalFailure::one_node_left;
    for (NodeId n{0}; n.value < world_->nodes(); ++n.value) {
      if (world_->alive(n) && !watch_.latest_process(n).over) last_killed_ = n;
    }
    for (NodeId n{0}; n < last_killed_; ++n.value) {
      if (world_->alive(n)) kill_now(n);
    }
    first_restarted_ = NodeId{last_killed_ == NodeId{0} ? 1u : 0u};
    world_->inject(sim::restart(now + Duration{1}, first_restarted_));
  } else if (total_failure_ == TotalFailure::one_node_left && world_->alive(first_restarted_) &&
             !watch_.latest_process(first_restarted_).killed_at) {
    total_failure_ = TotalFailure::all_failed;
    kill_now(last_killed_);
    watch_.reset_history();
    for (NodeId n{0}; n.value < trial_.nodes; ++n.value) {
      if (n != first_restarted_) world_->inject(sim::restart(within(seconds(5)), n));
    }
    ++outcome_.faults[sim::Fault::Kind::store_data_loss];
    world_->inject(sim::store_data_loss(within(kMaxStoreLossDelay)));
  } else if (total_failure_ == TotalFailure::all_failed &&
             world_->membership_in_store().generation == Generation{0}) {
    total_failure_ = TotalFailure::none;
  }
}

// A new membership keeps at least half of the members that are running and have trained. A
// partition that resets connections looks like crashes, so in that case a minority may continue.
// partition_test.cc checks that it does not if a majority could. A job without tables needs no
// quorum (tests/steps/minority_test.cc).
void TrialRun::require_quorum(const Membership& before, const Membership& after) {
  if (trial_.partition && trial_.partition->symptom == sim::Partition::Symptom::reset) return;
  if (trial_.averages()) return;
  size_t kept = 0, dropped = 0;
  for (const Member& m : before.members) {
    const WatchedProcess& process = *watch_.processes()[m.instance - 1];
    const bool throws = trial_.throwing_step > 0 && m.node.value == trial_.throwing_node;
    if (after.has(m.node, m.instance)) {
      ++kept;
    } else if (process.started && !process.killed_at && !process.over && !throws) {
      ++dropped;
    }
  }
  for (const Member& m : before.leaving) kept += after.has(m.node, m.instance);
  if (kept >= dropped) return;
  watch_.report_error("the membership of generation " + std::to_string(after.generation.value) +
                      " keeps " + std::to_string(kept) + " members and drops " +
                      std::to_string(dropped) + " that are running");
}

// If the store has lost its membership and then accepts generation 1, the job starts from scratch,
// because all nodes that could have stored the lost membership again are gone.
void TrialRun::check_stored_membership() {
  const Membership& stored = world_->membership_in_store();
  if (stored.generation == last_stored_.generation) return;
  if (last_stored_.generation == Generation{0} && stored.generation == Generation{1})
    watch_.reset_history();
  if (stored.generation.value == last_stored_.generation.value + 1)
    require_quorum(last_stored_, stored);
  last_stored_ = stored;
  outcome_.max_nodes =
      std::max<uint32_t>(outcome_.max_nodes, world_->membership_in_store().nodes());
}

// Called at each stage of a membership change, when a fault is most likely to expose a bug.
void TrialRun::maybe_inject_fault() {
  if (change_faults_left_ == 0 || !random_.chance(0.3)) return;
  --change_faults_left_;
  const auto draw = [&](int64_t limit) {
    return Duration{static_cast<int64_t>(random_.below(static_cast<uint64_t>(limit)))};
  };
  const NodeId victim{static_cast<uint32_t>(random_.below(world_->nodes()))};
  const NodeId other{static_cast<uint32_t>(random_.below(world_->nodes()))};
  const Instant at = world_->now() + draw(random_.chance(0.7) ? 500'000 : 50'000'000);
  const auto kind = random_.below(4);
  if (kind >= 2) {
    pending_exits_.push_back(sim::kill(at, victim));
    std::stable_sort(pending_exits_.begin(), pending_exits_.end(),
                     [](const auto& x, const auto& y) { return x.at > y.at; });
    return;
  }
  const sim::Fault fault = kind == 0 || victim == other
                               ? sim::freeze(at, victim, draw(4'000'000'000))
                               : sim::drop_link(at, victim, other, draw(4'000'000'000));
  ++outcome_.faults[fault.kind];
  world_->inject(fault);
}

void TrialRun::measure_bookkeeping() {
  TableStateMachine::Bookkeeping& peak = outcome_.bookkeeping;
  for (NodeId n{0}; n.value < world_->nodes(); ++n.value) {
    if (!world_->alive(n)) continue;
    const auto* table =
        dynamic_cast<TableStateMachine*>(world_->core(n).machine(StateMachineId::table));
    if (table == nullptr) continue;
    const TableStateMachine::Bookkeeping now = table->bookkeeping();
    peak.log_bytes = std::max(peak.log_bytes, now.log_bytes);
    peak.directory_entries = std::max(peak.directory_entries, now.directory_entries);
  }
}

// Updates `rings_`. While rows are migrating, it may also schedule one of the kills that
// Trial::kills_during_migration asks for.
void TrialRun::track_migration() {
  const Membership& membership = world_->membership_in_store();
  const auto has_backups = [&](const Member& m) {
    const StateMachine* table = world_->core(m.node).machine(StateMachineId::table);
    return membership.nodes() == 1 || static_cast<const TableStateMachine*>(table)->is_replicated();
  };
  if (rings_.size() > 1 && membership_is_stable() &&
      std::ranges::all_of(membership.members, has_backups))
    rings_.clear();
  rings_.try_emplace(membership.generation, membership);
  const bool wants_kill =
      outcome_.failures_during_migration < trial_.kills_during_migration && rings_.size() > 1;
  if (!wants_kill || !membership_is_stable() || !random_.chance(0.02)) return;
  pending_exits_.push_back(sim::kill(
      world_->now(), membership.participant(random_.below(membership.participants())).node));
}

// Called after a kill, to decide whether rows may have been lost. Only killed nodes count, because
// a node that leaves gracefully hands its rows over. Only large tables count, because small ones
// have two copies whenever workers run.
void TrialRun::record_failure() {
  outcome_.failures_during_migration += rings_.size() > 1;
  for (const auto& [generation, ring] : rings_) {
    const auto was_killed = [&, &members = ring.members](size_t rank) {
      return watch_.processes()[members[rank % members.size()].instance - 1]->killed_at.has_value();
    };
    for (size_t n = 0; n < ring.nodes(); ++n)
      outcome_.owner_and_backup_failed |=
          trial_.has_large_tables() && was_killed(n) && was_killed(n + 1);
  }
}

// Unlike other kills, those after the first do not wait for the job to recover.
void TrialRun::advance_machine_failure() {
  const Instant now = world_->now();
  if (machine_kills_.empty()) {
    const auto survives = [&](const Member& m) { return trial_.machines[m.node.value] != 0; };
    if (now < *trial_.machine_fails_at || rings_.size() > 1 || !membership_is_stable() ||
        std::ranges::none_of(world_->membership_in_store().members, survives))
      return;
    for (NodeId n{0}; n.value < trial_.machines.size(); ++n.value) {
      if (trial_.machines[n.value] != 0) continue;
      machine_kills_[n] = now + seconds(random_.uniform(0, trial_.machine_fails_within.seconds()));
    }
  }
  for (const auto& [node, at] : machine_kills_) {
    if (now < at || !world_->alive(node) || watch_.latest_process(node).killed_at) continue;
    ++outcome_.faults[sim::Fault::Kind::kill];
    watch_.latest_process(node).killed_at = now;
    world_->inject(sim::kill(now, node));
  }
}

void TrialRun::after_event() {
  if (ledger_) track_migration();
  if (trial_.machine_fails_at) advance_machine_failure();
  if (ledger_ && ++events_ % kMeasureEvery == 0) measure_bookkeeping();
  if (!watch_.error().empty()) throw std::runtime_error(watch_.error());
  while (!pending_exits_.empty() && pending_exits_.back().at <= world_->now()) {
    if (ledger_ && !membership_is_stable()) break;
    const sim::Fault kill = pending_exits_.back();
    pending_exits_.pop_back();
    if (!world_->alive(kill.a) || watch_.latest_process(kill.a).over) continue;
    if (kill.kind == sim::Fault::Kind::leave) {
      if (!may_leave(kill.a)) continue;
      ++outcome_.faults[kill.kind];
      watch_.latest_process(kill.a).asked_to_leave = true;
      world_->inject(sim::leave(world_->now(), kill.a));
      continue;
    }
    if (!may_kill(kill.a)) continue;
    ++outcome_.faults[kill.kind];
    watch_.latest_process(kill.a).killed_at = world_->now();
    world_->inject(sim::kill(world_->now(), kill.a));
    record_failure();
    schedule_restart(kill.a);
    break;  // whether the next kill is allowed is decided after this one has taken effect
  }
  if (total_failure_ != TotalFailure::none) advance_total_failure();
  check_stored_membership();
  if (!job_can_finish()) throw NoNodeLeft{};
}

// Returns the faults that the simulator injects by itself. Kills and requests to leave depend on
// which nodes remain, so after_event() injects them.
std::vector<sim::Fault> TrialRun::schedule_faults() {
  std::vector<sim::Fault> faults;
  for (const sim::Fault& fault : trial_.faults) {
    last_fault_ = std::max(last_fault_, fault.at + fault.span);
    if (fault.kind == sim::Fault::Kind::kill || fault.kind == sim::Fault::Kind::leave) {
      pending_exits_.push_back(fault);
    } else {
      ++outcome_.faults[fault.kind];
      faults.push_back(fault);
    }
  }
  if (const auto& partition = trial_.partition) {
    last_fault_ = std::max(last_fault_, partition->at + partition->span);
    for (const sim::Fault& fault : partition->faults()) faults.push_back(fault);
  }
  std::stable_sort(pending_exits_.begin(), pending_exits_.end(),
                   [](const auto& x, const auto& y) { return x.at > y.at; });
  change_faults_left_ = trial_.faults_during_changes;
  if (trial_.all_fail_at) {
    total_failure_ = TotalFailure::pending;
    last_fault_ = std::max(last_fault_, *trial_.all_fail_at + kMaxStoreLossDelay);
  }
  return faults;
}

Outcome TrialRun::run() {
  if (trial_.throwing_step > 0) watch_.expect_throws_of(NodeId{trial_.throwing_node});
  sim::WorldOptions world_options;
  world_options.seed = trial_.seed;
  world_options.hashes_messages = false;
  world_options.membership_store = true;
  world_options.store_accepts_all = trial_.store_accepts_all;
  // The store must not hide a side that ignores the quorum.
  if (trial_.partition) world_options.store_prefers_majority_for = {};
  world_options.create_process = [this](NodeId node) { return create_process(node); };
  world_options.after_event = [this] { after_event(); };
  world_options.computer.spread = 0.2;
  world_options.faults = schedule_faults();
  world_options.deadline = last_fault_ + trial_.time_to_finish;
  world_options.record_trace = trial_.traced;
  world_options.log = [this](Instant now, NodeId node, Level, std::string_view line) {
    if (!trial_.verbose) return;
    std::printf("%10.4f node %u: %.*s\n", static_cast<double>(now.ns) * 1e-9, node.value,
                static_cast<int>(line.size()), line.data());
  };
  watch_.on_over = [this](WatchedProcess& process) {
    outcome_.fenced += process.fenced;
    if (process.fenced) outcome_.fenced_nodes.insert(process.node);
    outcome_.left += process.left;
    if (process.fenced || process.left) schedule_restart(process.node);
  };
  watch_.on_membership = [this] { check_stored_membership(); };
  watch_.on_change_stage = [this] { maybe_inject_fault(); };
  world_ = std::make_unique<sim::World>(std::move(world_options));
  for (uint32_t n = 0; n < trial_.nodes; ++n) {
    auto [core, main] = create_process(NodeId{n});
    world_->add_node(std::move(core), std::move(main));
  }
  for (uint32_t n = 0; n < trial_.joining_nodes; ++n) world_->add_absent();
  try {
    const sim::Outcome result = world_->run();
    outcome_.events = result.events;
    if (!result.finished) outcome_.error = result.stuck_reason;
    outcome_.lost = !job_can_finish() || watch_.ended_early() || watch_.given_up();
    if (outcome_.lost) {
      outcome_.error.clear();
    } else if (result.finished && !watch_.finished())
      outcome_.error = "the job ended early: " + result.over.reason;
  } catch (const NoNodeLeft&) {
    outcome_.lost = true;
  } catch (const std::exception& e) {
    outcome_.error = e.what();
  }
  if (!watch_.error().empty()) outcome_.error = watch_.error();
  outcome_.hours = static_cast<double>(world_->now().ns) * 1e-9 / 3600;
  outcome_.partitions = trial_.partition && trial_.partition->at < world_->now();
  outcome_.loss = watch_.loss();
  outcome_.rows_lost = watch_.rows_lost();
  outcome_.memberships = watch_.membership_count();
  if (trial_.traced) std::fputs(world_->trace().text().c_str(), stderr);
  world_.reset();
  simulated_nodes_.clear();
  return outcome_;
}

}  // namespace

TrialRunner::Entry& TrialRunner::entry(const Trial& t) {
  std::string key =
      t.model + "|" + t.scheme + "|" + t.placement + "|" + t.compress + "|" + t.topology;
  for (const uint32_t n : {t.copies, t.nodes, t.joining_nodes, t.workers, t.epochs})
    key += "|" + std::to_string(n);
  if (t.tiny_cache) key += "|tiny cache";
  Entry& entry = entries_[key];
  if (!entry.task) {
    entry.job = job_of(t);
    entry.task =
        t.is_counting() || t.copying
            ? std::make_unique<LoadedTask>(LoadedTask{nullptr, count_task(nullptr, {}), "", {}})
            : std::make_unique<LoadedTask>(load_task(entry.job, run_sequentially));
  }
  return entry;
}

Outcome TrialRunner::run(const Trial& trial) {
  Entry& e = entry(trial);
  return TrialRun(trial, e.job, *e.task).run();
}

double TrialRunner::fault_free_loss(const Trial& trial) {
  Trial fault_free = trial;
  fault_free.remove_faults();
  const Outcome outcome = run(fault_free);
  if (outcome.error.empty()) return outcome.loss;
  throw Error(to_string(fault_free) + " fails without faults: " + outcome.error);
}

}  // namespace hemiola::swarm

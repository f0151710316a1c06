#include "tests/swarm/swarm.h"

#include <algorithm>
#include <cstdio>
#include <list>
#include <stdexcept>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/simulated_node.h"
#include "hemiola/sim/world.h"
#include "tests/swarm/swarm_copying.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_watch.h"
#include "trainer/trainer.h"

namespace hemiola::swarm {
namespace {

constexpr uint64_t kMeasureEvery = 16;
constexpr double kNsPerCounted = 2e6;
constexpr double kNsPerPass = 8e9;  // of one worker: a job lasts for seconds, like its faults
constexpr Duration kJoinTimeout = seconds(30);
// What its own workers did this short before its death may be lost with a node.
constexpr Duration kMayBeLost = seconds(1);

constexpr Duration kUntilForgotten = seconds(8);  // at most, for the membership of the dead

// No node is left that could continue the job, so nothing more can be checked.
struct AllGone {};

// One job, from start to end.
class TrialRun {
 public:
  TrialRun(const Trial& trial, const Job& job, const LoadedTask& task)
      : trial_(trial),
        job_(job),
        task_(task),
        watch_(trial.epochs, examples()),
        setup_(runtime::setup_of(config())),
        chance_(mix(trial.seed, 0x737761726d)) {
    if (trial.counts()) ledger_ = std::make_unique<Ledger>();
  }

  Outcome run();

 private:
  uint64_t examples() const {
    if (trial_.copying) return kCopyingExamples;
    return task_.task->plan(trial_.nodes * trial_.workers).examples();
  }
  Config config();

  using Body = std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>>;
  Body born(NodeId node);
  std::function<void(Run&)> program_of(Life& life);
  bool trusts_rows(const Life& me) const;
  void look(const Life& me, Key row, const float* values);
  Ledger::Presence presence(const Life& who, const Life& me) const;
  bool is_calm() const;
  ClusterOptions cluster_options(const Life& life) const;
  void after_event();
  bool may_kill(NodeId victim) const;
  bool may_leave(NodeId node) const;
  bool somebody_holds_on() const;
  std::vector<sim::Fault> draw_up();
  void ambush();
  void wipe_out();
  void check_stored_membership();
  void require_quorum(const Membership& before, const Membership& after);
  void come_back(NodeId node);
  void measure();
  void note_rings();
  void judge_death();

  const Trial& trial_;
  const Job& job_;
  const LoadedTask& task_;
  Watch watch_;
  const runtime::NodeSetup setup_;
  Random chance_;
  std::unique_ptr<Ledger> ledger_;  // if the job counts; then each process has its own task
  std::list<runtime::SimulatedNode> processes_;  // of dead nodes too, until the world ends
  std::unique_ptr<sim::World> world_;
  std::vector<sim::Fault> kills_;  // and requests to leave, to come; the next one is last
  Instant last_fault_;             // all faults end before
  uint32_t ambushes_left_ = 0;
  enum class Wipe : uint8_t { none, to_come, last_dies, all_dead };
  Wipe wipe_ = Wipe::none;
  Membership kept_;  // the stored membership
  NodeId last_;      // the last node to die
  NodeId first_;     // the first node to return
  uint64_t events_ = 0;
  std::map<Generation, Membership> rings_;  // memberships since all rows last had two copies
  Outcome outcome_;
};

Config TrialRun::config() {
  const double ns_per_example =
      trial_.scale() * (trial_.counts() ? kNsPerCounted : kNsPerPass / examples());
  return config_for(job_, {.writes_files = false,
                           .output = {.quiet = true, .log = nullptr},
                           .listener = [this](const RunEvent& event) { watch_.on_event(event); },
                           .faults = {.throwing_node = trial_.throwing_node,
                                      .throwing_step = trial_.throwing_step},
                           .simulation = {.ns_per_example = ns_per_example}});
}

ClusterOptions TrialRun::cluster_options(const Life& life) const {
  ClusterOptions o = runtime::simulated_cluster(setup_.engine(), life.node, life.instance);
  o.allow_row_reset = true;  // the oracles decide whether a loss could have been avoided
  o.join_timeout = kJoinTimeout;
  o.sabotage = trial_.sabotage;
  if (trial_.counts_as_large) o.most_nodes_always_alert = 2;
  return o;
}

TrialRun::Body TrialRun::born(NodeId node) {
  Life& life = watch_.born(node);
  runtime::SimulatedNode::Options options{
      .cluster = cluster_options(life),
      .leave = [this, node] { world_->inject(sim::leave(world_->now(), node)); },
      .attachment = {.flags = setup_.flags, .comes_later = life.instance > trial_.nodes}};
  if (trial_.large()) options.attachment.large_bytes = 64;
  auto& process = processes_.emplace_back(setup_, program_of(life), std::move(options));
  auto core = process.take_core();
  core->add(StateMachineId::link, watch_.ear(life));
  return {std::move(core), [this, &process, &life](WorkerPort& port) {
            // At the copying level a worker skips an assigned block that another one still holds,
            // so there the program tells the watch which blocks it does.
            if (trial_.copying) return process.serve(port);
            watch_.run(port, life, [&process](WorkerPort& heard) { process.serve(heard); });
          }};
}

std::function<void(Run&)> TrialRun::program_of(Life& life) {
  const Process process{trial_, watch_, life};
  if (!ledger_ && trial_.copying) return [process](Run& run) { learn_by_copying(run, process); };
  if (!ledger_) return [this](Run& run) { train(run, job_, task_); };
  // A program may take a last step while the world is destroyed.
  const auto now = [this] { return world_ ? world_->now() : Instant{}; };
  const CountHooks hooks{static_cast<uint32_t>(life.instance - 1), now,
                         [this, &life](Key row, const float* values) { look(life, row, values); },
                         [this, &life] { return trusts_rows(life); }};
  if (trial_.copying) {
    return [=, this](Run& run) { count_by_copying(run, process, *ledger_, hooks); };
  }
  const auto task = std::make_shared<LoadedTask>(nullptr, count_task(ledger_.get(), hooks));
  return [this, task](Run& run) { train(run, job_, *task); };
}

// The world also unwinds the programs of processes that are gone.
bool TrialRun::trusts_rows(const Life& me) const {
  return watch_.rows_lost() == 0 && !me.died && !me.over;
}

Ledger::Presence TrialRun::presence(const Life& who, const Life& me) const {
  if (who.died) return Ledger::Presence::gone;
  const bool here = !who.over && Watch::present(who, me.membership);
  return here ? Ledger::Presence::here : Ledger::Presence::unheard_of;
}

void TrialRun::look(const Life& me, Key row, const float* values) {
  if (!trusts_rows(me)) return;
  for (const auto& who : watch_.lives()) {
    const auto cell = static_cast<uint32_t>(who->instance - 1);
    if (cell >= kCountedLives) break;
    const Instant safe{who->died ? (*who->died).ns - kMayBeLost.ns : 0};
    const std::string wrong = ledger_->check(cell, row, values[cell], presence(*who, me), safe);
    if (!wrong.empty()) watch_.say_wrong(wrong);
  }
  ++outcome_.rows_counted;
}

// All members of the latest membership are working under it.
bool TrialRun::is_calm() const {
  const Membership& membership = world_->membership_in_store();
  return std::all_of(membership.members.begin(), membership.members.end(), [&](const Member& m) {
    const Life& life = watch_.life(m.node);
    return life.instance == m.instance && world_->alive(m.node) && !life.over &&
           life.started_under == membership.generation;
  });
}

// Another living member of the latest membership has the job's state.
bool TrialRun::may_kill(NodeId victim) const {
  const Membership& membership = world_->membership_in_store();
  for (const Member& m : membership.members) {
    const Life& life = watch_.life(m.node);
    if (m.node == victim || life.instance != m.instance) continue;
    if (world_->alive(m.node) && !life.over && life.started) return true;
  }
  return false;
}

// Another member stays.
bool TrialRun::may_leave(NodeId node) const {
  for (const Member& m : world_->membership_in_store().members) {
    const Life& life = const_cast<Watch&>(watch_).life(m.node);
    if (m.node == node || life.instance != m.instance || life.asked_to_leave) continue;
    if (world_->alive(m.node) && !life.over && life.started) return true;
  }
  return false;
}

bool TrialRun::somebody_holds_on() const {
  const Membership& membership = world_->membership_in_store();
  if (watch_.finished() || wipe_ == Wipe::all_dead) return true;
  if (membership.members.empty()) return !watch_.anyone_stays_away() || watch_.anyone_knows();
  for (const Member& m : membership.members) {
    const Life& life = watch_.life(m.node);
    if (life.instance == m.instance && world_->alive(m.node) && !life.over) return true;
  }
  return false;
}

void TrialRun::come_back(NodeId node) {
  if (trial_.back_after == Duration{}) return;
  const auto more = chance_.below(static_cast<uint64_t>(trial_.back_after.ns));
  const Duration pause = trial_.back_after + Duration{static_cast<int64_t>(more)};
  ++outcome_.faults[sim::Fault::Kind::restart];
  world_->inject(sim::restart(world_->now() + pause, node));
}

// The last node dies only after another process has started, which knows nothing of the job: a
// world without living nodes would end.
void TrialRun::wipe_out() {
  const Instant now = world_->now();
  const auto die = [&](NodeId node) {
    ++outcome_.faults[sim::Fault::Kind::kill];
    watch_.life(node).died = now;
    world_->inject(sim::kill(now, node));
  };
  const auto within = [&](Duration most) {
    return now + Duration{static_cast<int64_t>(chance_.below(static_cast<uint64_t>(most.ns)))};
  };
  if (watch_.finished()) {
    wipe_ = Wipe::none;
  } else if (wipe_ == Wipe::to_come && now >= *trial_.all_die) {
    wipe_ = Wipe::last_dies;
    for (NodeId n{0}; n.value < world_->nodes(); ++n.value) {
      if (world_->alive(n) && !watch_.life(n).over) last_ = n;
    }
    for (NodeId n{0}; n < last_; ++n.value) {
      if (world_->alive(n)) die(n);
    }
    first_ = NodeId{last_ == NodeId{0} ? 1u : 0u};
    world_->inject(sim::restart(now + Duration{1}, first_));
  } else if (wipe_ == Wipe::last_dies && world_->alive(first_) && !watch_.life(first_).died) {
    wipe_ = Wipe::all_dead;
    die(last_);
    watch_.begin_anew();
    for (NodeId n{0}; n.value < trial_.nodes; ++n.value) {
      if (n != first_) world_->inject(sim::restart(within(seconds(5)), n));
    }
    ++outcome_.faults[sim::Fault::Kind::store_forgets];
    world_->inject(sim::store_forgets(within(kUntilForgotten)));
  } else if (wipe_ == Wipe::all_dead && world_->membership_in_store().generation == Generation{0}) {
    wipe_ = Wipe::none;
  }
}

// A new membership keeps at least half of the members that are running and have trained. Forged
// resets look like crashes, so with them a minority may continue; partition_test.cc checks that it
// does not where a majority can.
void TrialRun::require_quorum(const Membership& before, const Membership& after) {
  if (trial_.partition && trial_.partition->symptom == sim::Partition::Symptom::reset) return;
  size_t kept = 0, dropped = 0;
  for (const Member& m : before.members) {
    const Life& life = *watch_.lives()[m.instance - 1];
    const bool throws = trial_.throwing_step > 0 && m.node.value == trial_.throwing_node;
    if (after.has(m.node, m.instance)) {
      ++kept;
    } else if (life.started && !life.died && !life.over && !throws) {
      ++dropped;
    }
  }
  for (const Member& m : before.leaving) kept += after.has(m.node, m.instance);
  if (kept >= dropped) return;
  watch_.say_wrong("view " + std::to_string(after.generation.value) + " keeps " +
                   std::to_string(kept) + " members and drops " + std::to_string(dropped) +
                   " that are running");
}

// A first membership after others: all who could have stored the forgotten one again are gone.
void TrialRun::check_stored_membership() {
  const Membership& kept = world_->membership_in_store();
  if (kept.generation == kept_.generation) return;
  if (kept_.generation == Generation{0} && kept.generation == Generation{1}) watch_.begin_anew();
  if (kept.generation.value == kept_.generation.value + 1) require_quorum(kept_, kept);
  kept_ = kept;
  outcome_.max_nodes =
      std::max<uint32_t>(outcome_.max_nodes, world_->membership_in_store().nodes());
}

// The membership is changing: causes a fault at the worst moment.
void TrialRun::ambush() {
  if (ambushes_left_ == 0 || !chance_.chance(0.3)) return;
  --ambushes_left_;
  const auto draw = [&](int64_t most) {
    return Duration{static_cast<int64_t>(chance_.below(static_cast<uint64_t>(most)))};
  };
  const NodeId victim{static_cast<uint32_t>(chance_.below(world_->nodes()))};
  const NodeId other{static_cast<uint32_t>(chance_.below(world_->nodes()))};
  const Instant at = world_->now() + draw(chance_.chance(0.7) ? 500'000 : 50'000'000);
  const auto kind = chance_.below(4);
  if (kind >= 2) {
    kills_.push_back(sim::kill(at, victim));
    std::stable_sort(kills_.begin(), kills_.end(),
                     [](const auto& x, const auto& y) { return x.at > y.at; });
    return;
  }
  const sim::Fault fault = kind == 0 || victim == other
                               ? sim::freeze(at, victim, draw(4'000'000'000))
                               : sim::drop_link(at, victim, other, draw(4'000'000'000));
  ++outcome_.faults[fault.kind];
  world_->inject(fault);
}

// Measures what the nodes hold besides rows.
void TrialRun::measure() {
  TableStateMachine::Bookkeeping& most = outcome_.bookkeeping;
  for (NodeId n{0}; n.value < world_->nodes(); ++n.value) {
    if (!world_->alive(n)) continue;
    const auto* table =
        dynamic_cast<TableStateMachine*>(world_->core(n).machine(StateMachineId::table));
    if (table == nullptr) continue;
    const TableStateMachine::Bookkeeping now = table->bookkeeping();
    most.log_bytes = std::max(most.log_bytes, now.log_bytes);
    most.directory_entries = std::max(most.directory_entries, now.directory_entries);
  }
}

void TrialRun::note_rings() {
  const Membership& membership = world_->membership_in_store();
  const auto whole = [&](const Member& m) {
    const StateMachine* table = world_->core(m.node).machine(StateMachineId::table);
    return membership.nodes() == 1 || static_cast<const TableStateMachine*>(table)->is_replicated();
  };
  if (rings_.size() > 1 && is_calm() && std::ranges::all_of(membership.members, whole))
    rings_.clear();
  rings_.try_emplace(membership.generation, membership);
  const bool aims = outcome_.deaths_in_moves < trial_.kills_in_moves && rings_.size() > 1;
  if (!aims || !is_calm() || !chance_.chance(0.02)) return;
  kills_.push_back(
      sim::kill(world_->now(), membership.party(chance_.below(membership.parties())).node));
}

// A node that has left in order excuses no loss. Small tables have two copies while workers run.
void TrialRun::judge_death() {
  outcome_.deaths_in_moves += rings_.size() > 1;
  for (const auto& [epoch, ring] : rings_) {
    const auto dead = [&, &members = ring.members](size_t rank) {
      return watch_.lives()[members[rank % members.size()].instance - 1]->died.has_value();
    };
    for (size_t n = 0; n < ring.nodes(); ++n)
      outcome_.both_died |= trial_.large() && dead(n) && dead(n + 1);
  }
}

void TrialRun::after_event() {
  if (ledger_) note_rings();
  if (ledger_ && ++events_ % kMeasureEvery == 0) measure();
  if (!watch_.wrong().empty()) throw std::runtime_error(watch_.wrong());
  while (!kills_.empty() && kills_.back().at <= world_->now()) {
    if (ledger_ && !is_calm()) break;
    const sim::Fault kill = kills_.back();
    kills_.pop_back();
    if (!world_->alive(kill.a) || watch_.life(kill.a).over) continue;
    if (kill.kind == sim::Fault::Kind::leave) {
      if (!may_leave(kill.a)) continue;
      ++outcome_.faults[kill.kind];
      watch_.life(kill.a).asked_to_leave = true;
      world_->inject(sim::leave(world_->now(), kill.a));
      continue;
    }
    if (!may_kill(kill.a)) continue;
    ++outcome_.faults[kill.kind];
    watch_.life(kill.a).died = world_->now();
    world_->inject(sim::kill(world_->now(), kill.a));
    judge_death();
    come_back(kill.a);
    break;  // the next kill is judged after its death
  }
  if (wipe_ != Wipe::none) wipe_out();
  check_stored_membership();
  if (!somebody_holds_on()) throw AllGone{};
}

// Returns the faults that the world causes by itself. Kills and requests to leave depend on who is
// left, so TrialRun causes them.
std::vector<sim::Fault> TrialRun::draw_up() {
  std::vector<sim::Fault> faults;
  for (const sim::Fault& fault : trial_.faults) {
    last_fault_ = std::max(last_fault_, fault.at + fault.span);
    if (fault.kind == sim::Fault::Kind::kill || fault.kind == sim::Fault::Kind::leave) {
      kills_.push_back(fault);
    } else {
      ++outcome_.faults[fault.kind];
      faults.push_back(fault);
    }
  }
  if (const auto& partition = trial_.partition) {
    last_fault_ = std::max(last_fault_, partition->at + partition->span);
    for (const sim::Fault& fault : partition->faults()) faults.push_back(fault);
  }
  std::stable_sort(kills_.begin(), kills_.end(),
                   [](const auto& x, const auto& y) { return x.at > y.at; });
  ambushes_left_ = trial_.ambushes;
  if (trial_.all_die) {
    wipe_ = Wipe::to_come;
    last_fault_ = std::max(last_fault_, *trial_.all_die + kUntilForgotten);
  }
  return faults;
}

Outcome TrialRun::run() {
  if (trial_.throwing_step > 0) watch_.expect_throws_of(NodeId{trial_.throwing_node});
  sim::WorldOptions in_world;
  in_world.seed = trial_.seed;
  in_world.hashes_messages = false;
  in_world.membership_store = true;
  in_world.store_takes_all = trial_.store_accepts_all;
  in_world.reborn = [this](NodeId node) { return born(node); };
  in_world.after_event = [this] { after_event(); };
  in_world.computer.spread = 0.2;
  in_world.faults = draw_up();
  in_world.deadline = last_fault_ + trial_.patience;
  in_world.record_trace = trial_.traced;
  in_world.log = [this](Instant now, NodeId node, Level, std::string_view line) {
    if (!trial_.aloud) return;
    std::printf("%10.4f node %u: %.*s\n", static_cast<double>(now.ns) * 1e-9, node.value,
                static_cast<int>(line.size()), line.data());
  };
  watch_.on_over = [this](Life& life) {
    outcome_.fenced += life.fenced;
    if (life.fenced) outcome_.fenced_nodes.insert(life.node);
    outcome_.left += life.left;
    if (life.fenced || life.left) come_back(life.node);
  };
  watch_.on_membership = [this] { check_stored_membership(); };
  watch_.on_motion = [this] { ambush(); };
  world_ = std::make_unique<sim::World>(std::move(in_world));
  for (uint32_t n = 0; n < trial_.nodes; ++n) {
    auto [core, main] = born(NodeId{n});
    world_->add_node(std::move(core), std::move(main));
  }
  for (uint32_t n = 0; n < trial_.newcomers; ++n) world_->add_absent();
  try {
    const sim::Outcome over = world_->run();
    outcome_.events = over.events;
    if (!over.finished) outcome_.wrong = over.stuck_reason;
    outcome_.lost = !somebody_holds_on() || watch_.early() || watch_.given_up();
    if (outcome_.lost) {
      outcome_.wrong.clear();
    } else if (over.finished && !watch_.finished())
      outcome_.wrong = "it ended early: " + over.over.reason;
  } catch (const AllGone&) {
    outcome_.lost = true;
  } catch (const std::exception& e) {
    outcome_.wrong = e.what();
  }
  if (!watch_.wrong().empty()) outcome_.wrong = watch_.wrong();
  outcome_.hours = static_cast<double>(world_->now().ns) * 1e-9 / 3600;
  outcome_.partitions = trial_.partition && trial_.partition->at < world_->now();
  outcome_.first_loss = watch_.first_loss();
  outcome_.loss = watch_.loss();
  outcome_.rows_lost = watch_.rows_lost();
  outcome_.views = watch_.views();
  if (trial_.traced) std::fputs(world_->trace().text().c_str(), stderr);
  world_.reset();
  processes_.clear();
  return outcome_;
}

}  // namespace

Yard::Entry& Yard::entry(const Trial& t) {
  std::string key =
      t.model + "|" + t.scheme + "|" + t.placement + "|" + t.compress + "|" + t.topology;
  for (const uint32_t n : {t.copies, t.nodes, t.newcomers, t.workers, t.epochs})
    key += "|" + std::to_string(n);
  if (t.tiny_cache) key += "|tiny cache";
  Entry& entry = entries_[key];
  if (!entry.task) {
    entry.job = job_of(t);
    entry.task =
        t.counts() || t.copying
            ? std::make_unique<LoadedTask>(LoadedTask{nullptr, count_task(nullptr, {}), "", {}})
            : std::make_unique<LoadedTask>(load_task(entry.job, in_order));
  }
  return entry;
}

Outcome Yard::run(const Trial& trial) {
  Entry& e = entry(trial);
  return TrialRun(trial, e.job, *e.task).run();
}

double Yard::calm_loss(const Trial& trial) {
  Trial calm = trial;
  calm.be_calm();
  return run(calm).loss;
}

}  // namespace hemiola::swarm

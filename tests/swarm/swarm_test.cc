// Simulates whole jobs with random settings, whose nodes fail and restart (tests/swarm/swarm.h).
//
//   swarm_test --for=SECONDS          runs as many seeds as the time allows; 0: no limit
//   swarm_test --copying              runs all random jobs at the copying level of the API
//   swarm_test --nodes=64             sets the size of the jobs in the test of large jobs
//   swarm_test --trace                with --seeds=1: prints every event to standard error
#include "tests/swarm/swarm.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "hemiola/core/random.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "tests/support/seeds.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

namespace {

constexpr uint64_t kPrintEvery = 5000;
constexpr int kMaxFailures = 10;
// The factor by which faults may raise the loss of the last epoch.
// The small "mf" job leaves its initial plateau only in its last epochs. A fault in its very first
// steps can delay that, as other initial values can, so a rare seed exceeds the factor without a
// defect. Seed 22213 ends with 0.370 instead of 0.195, but over 200 initial values its median loss
// is 0.224 with the faults (at most 0.370), and 0.225 without (at most 0.354).
constexpr double kToleratedLossRatio = 1.75;

class Stopwatch {
 public:
  double seconds() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count();
  }

 private:
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

struct Statistics {
  uint64_t seeds = 0, lost = 0, fenced = 0, memberships = 0, events = 0, rows_lost = 0,
           rows_checked = 0;
  uint64_t partitions = 0, copying = 0;
  double hours = 0;
  std::map<sim::Fault::Kind, uint64_t> faults;
  Stopwatch stopwatch;

  void add(const Outcome& o) {
    ++seeds;
    lost += o.lost;
    fenced += o.fenced;
    memberships += o.memberships;
    events += o.events;
    rows_lost += o.rows_lost;
    rows_checked += o.rows_checked;
    partitions += o.partitions;
    hours += o.hours;
    for (const auto& [kind, count] : o.faults) faults[kind] += count;
  }
  static void print_line(const char* label, uint64_t n) {
    std::printf("  %-22s %12llu\n", label, static_cast<unsigned long long>(n));
  }
  void print() const {
    std::printf("  %-22s %12.1f\n", "simulated hours", hours);
    std::printf("  %-22s %12.1f\n", "seconds", stopwatch.seconds());
    print_line("seeds", seeds), print_line("events", events),
        print_line("memberships", memberships);
    for (const auto& [kind, count] : faults) print_line(sim::plural_of(kind), count);
    print_line("partitions", partitions), print_line("at the copying level", copying);
    print_line("nodes removed", fenced), print_line("rows lost", rows_lost);
    print_line("rows checked", rows_checked);
    print_line("jobs lost", lost);
    std::fflush(stdout);
  }
};

std::string lost_rows_error(const Trial& trial, const Outcome& outcome) {
  if (!trial.is_counting() || outcome.rows_lost == 0 || outcome.owner_and_backup_failed) return "";
  return std::to_string(outcome.rows_lost) +
         " rows were lost, although no owner failed together with its backup node";
}

// The loss of the trial's model before training, rounded up.
double untrained_loss(const Trial& trial) { return trial.model == "regression" ? 7 : 1; }

// Returns an error unless the job has learnt about as much as without faults. Jobs that lost rows,
// or could have because there was one copy of them, are not checked.
std::string convergence_error(const Trial& trial, const Outcome& outcome, TrialRunner& runner) {
  if (outcome.lost || outcome.rows_lost > 0 || trial.is_counting()) return "";
  if (!trial.averages() && trial.copies == 1) return "";
  const double baseline = runner.fault_free_loss(trial);
  if (baseline > untrained_loss(trial))
    return "the job diverges even without faults: " + std::to_string(baseline);
  if (outcome.loss <= kToleratedLossRatio * baseline) return "";
  // A job with more replicas learns less in an epoch, even without faults.
  if (trial.averages() && outcome.max_nodes > trial.nodes) {
    Trial grown = trial;
    grown.nodes = outcome.max_nodes;
    return convergence_error(grown, outcome, runner);
  }
  return "the loss was " + std::to_string(outcome.loss) + ", and without faults " +
         std::to_string(baseline);
}

TEST(Swarm, A_job_is_done_right_whatever_happens_to_its_nodes) {
  TrialRunner runner;
  Statistics stats;
  int failed = 0;
  const Seeds todo = seeds(100, 2700);
  const auto seconds = flag("--for=");
  const double time = seconds ? std::strtod(seconds->data(), nullptr) : 0;
  const auto is_done = [&] {
    if (!seconds) return stats.seeds >= todo.size();
    return time > 0 && stats.stopwatch.seconds() >= time;
  };
  while (!is_done()) {
    Trial trial = random_trial(todo.front() + stats.seeds);
    if (flag("--copying")) trial.use_copying_level();
    const std::string replay_command = replay(trial.seed) + (trial.copying ? " --copying" : "");
    trial.verbose = todo.size() == 1;
    trial.traced = flag("--trace").has_value();
    if (trial.verbose) std::printf("%s\n", to_string(trial).c_str());
    Outcome outcome = runner.run(trial);
    stats.add(outcome);
    stats.copying += trial.copying;
    if (outcome.error.empty()) outcome.error = lost_rows_error(trial, outcome);
    if (outcome.error.empty()) outcome.error = convergence_error(trial, outcome, runner);
    EXPECT_EQ(outcome.error, "") << to_string(trial) << "\n" << replay_command;
    failed += !outcome.error.empty();
    if (failed == kMaxFailures) break;
    if (stats.seeds % kPrintEvery == 0) stats.print();
  }
  stats.print();
  if (todo.size() < 1000 || seconds) return;
  // With fewer memberships, the faults would not have had the intended effect.
  EXPECT_GT(stats.memberships, 2 * stats.seeds);
  EXPECT_GT(stats.faults[sim::Fault::Kind::store_data_loss], stats.seeds / 10);
  EXPECT_LT(stats.lost, stats.seeds / 20);
}

std::string run_and_check(const Trial& trial, TrialRunner& runner) {
  const Outcome outcome = runner.run(trial);
  if (!outcome.error.empty()) return outcome.error;
  const std::string rows_error = lost_rows_error(trial, outcome);
  return rows_error.empty() ? convergence_error(trial, outcome, runner) : rows_error;
}

TEST(Swarm, Small_jobs_pass_all_checks_with_the_heartbeats_of_a_large_job) {
  TrialRunner runner;
  const Seeds todo = seeds(20, 300);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed, static_cast<uint32_t>(4 + seed % 3));
    trial.large_job_heartbeats = true;
    trial.verbose = todo.size() == 1;
    ASSERT_EQ(run_and_check(trial, runner), "") << to_string(trial) << "\n" << replay(seed);
  }
}

// Nodes 2 and 3 are killed while their links to node 1 are down, and the leader is killed too.
// Their new processes contact only the leader's new process, so node 1 must find out by itself that
// the old ones are gone.
TEST(Swarm, The_last_node_continues_when_it_finds_that_the_others_were_replaced) {
  TrialRunner runner;
  const Outcome outcome = runner.run(random_trial(20532));
  EXPECT_EQ(outcome.error, "");
  EXPECT_FALSE(outcome.lost);
}

TEST(Swarm, A_large_job_is_done_right_whatever_happens_to_its_nodes) {
  TrialRunner runner;
  const auto nodes = flag("--nodes=");
  const Seeds todo = seeds(2, 7);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed, nodes ? static_cast<uint32_t>(std::atoi(nodes->data())) : 64);
    trial.verbose = todo.size() == 1;
    const Stopwatch stopwatch;
    EXPECT_EQ(run_and_check(trial, runner), "") << to_string(trial) << "\n" << replay(seed);
    std::printf("  seed %lu, %s under %s: %.1f s\n", seed, trial.model.c_str(),
                trial.scheme.c_str(), stopwatch.seconds());
    std::fflush(stdout);
  }
}

// The loss of a run with faults is compared with that of one run without faults. This is meaningful
// only if the latter hardly depends on the timing of the messages, which the seed determines.
TEST(Swarm, A_large_job_without_faults_reaches_a_similar_loss_under_any_timing) {
  TrialRunner runner;
  std::vector<double> losses;
  for (uint64_t seed = 2; seed <= 8; seed += 2) {
    losses.push_back(runner.fault_free_loss(
        {.seed = seed, .scheme = "bsp", .placement = "replicate", .copies = 2, .nodes = 64}));
  }
  EXPECT_LT(std::ranges::max(losses), kToleratedLossRatio * std::ranges::min(losses));
}

// A node that leaves starts the first migration of rows. The ledger detects any loss of rows that
// no node has reported.
TEST(Swarm, A_failure_during_migration_loses_rows_only_if_owner_and_backup_both_fail) {
  TrialRunner runner;
  const Seeds todo = seeds(100, 340);
  uint64_t during_migration = 0, jobs_with_lost_rows = 0;
  for (const uint64_t seed : todo) {
    const std::string replay_command = replay(seed);
    Trial trial = counting_trial(2 * seed + 1);
    draw_api_level(trial);
    trial.nodes = 5;
    trial.verbose = todo.size() == 1;
    Random random(seed);
    const auto random_node = [&] {
      return NodeId{static_cast<uint32_t>(random.below(trial.nodes))};
    };
    trial.faults = {sim::leave(Instant{milliseconds(100).ns}, random_node())};
    trial.kills_during_migration = 1 + seed % 3;
    if (random.chance(0.5))
      trial.faults.push_back(sim::kill(Instant{seconds(random.uniform(0, 1)).ns}, random_node()));
    const Outcome outcome = runner.run(trial);
    EXPECT_EQ(outcome.error + lost_rows_error(trial, outcome), "") << to_string(trial) << "\n"
                                                                   << replay_command;
    during_migration += outcome.failures_during_migration,
        jobs_with_lost_rows += outcome.rows_lost > 0;
  }
  Statistics::print_line("kills during migration", during_migration),
      Statistics::print_line("jobs that lost rows", jobs_with_lost_rows);
  EXPECT_GE(during_migration, todo.size() / 2);
}

TEST(Swarm, The_loss_of_a_machine_loses_no_row_and_no_finished_work) {
  TrialRunner runner;
  Statistics stats;
  const Seeds todo = seeds(30, 400);
  for (const uint64_t seed : todo) {
    Trial trial = machine_trial(seed);
    trial.verbose = todo.size() == 1;
    SCOPED_TRACE(to_string(trial) + "\n" + replay(seed));
    const Outcome outcome = runner.run(trial);
    stats.add(outcome);
    ASSERT_EQ(outcome.error, "");
    ASSERT_EQ(outcome.rows_lost, 0u);
    ASSERT_FALSE(outcome.lost);
  }
  stats.print();
  if (todo.size() < 30) return;
  EXPECT_GE(stats.faults[sim::Fault::Kind::kill], 2 * stats.seeds);
}

TEST(Swarm, Nodes_that_do_not_know_their_machines_are_caught) {
  TrialRunner runner;
  uint32_t caught = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    Trial trial = machine_trial(seed);
    trial.hides_machines = true;
    caught += runner.run(trial).rows_lost > 0;
  }
  EXPECT_GE(caught, 3u);
}

TEST(Swarm, Rotated_rows_are_recovered_whatever_happens_to_the_nodes) {
  TrialRunner runner;
  const Seeds todo = seeds(20, 700);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed);
    if (trial.is_counting()) continue;
    trial.rotate();
    trial.verbose = todo.size() == 1;
    Outcome outcome = runner.run(trial);
    if (outcome.error.empty()) outcome.error = convergence_error(trial, outcome, runner);
    ASSERT_EQ(outcome.error, "") << to_string(trial) << "\n" << replay(seed);
  }
}

// Compares a long run with many failures to a short run with few.
TEST(Swarm, The_update_log_and_the_directory_stay_bounded_over_many_failures) {
  TrialRunner runner;
  for (const auto& [scheme, placement] : std::vector<std::pair<const char*, const char*>>{
           {"bsp", "static"}, {"ssp(2)", "relocate"}, {"essp(2)", "nups"}, {"async", "intent"}}) {
    TableStateMachine::Bookkeeping peak[2];
    for (const bool longer : {false, true}) {
      Trial trial = counting_trial(1);
      trial.scheme = scheme, trial.placement = placement;
      trial.nodes = 4, trial.workers = 2;
      trial.tiny_cache = false;
      trial.epochs = longer ? 60 : 6;
      trial.faults.clear();
      for (uint32_t i = 0; i < (longer ? 20u : 2u); ++i) {
        trial.faults.push_back(sim::kill(Instant{milliseconds(500 + 900 * i).ns}, NodeId{i % 4}));
      }
      trial.restart_delay = milliseconds(100);
      const Outcome outcome = runner.run(trial);
      ASSERT_EQ(outcome.error, "");
      peak[longer] = outcome.bookkeeping;
      EXPECT_EQ(outcome.faults.at(sim::Fault::Kind::kill), trial.faults.size());
    }
    // The log is never larger than the table itself.
    EXPECT_LE(peak[1].log_bytes, kCountedRows * kCountedProcesses * sizeof(float));
    EXPECT_LE(peak[1].log_bytes, 2 * peak[0].log_bytes);
    // Rows become hot only in the longer run, so the shorter one is no baseline for the directory.
    EXPECT_LE(peak[1].directory_entries, kCountedRows);
  }
}

// Nodes are asked to leave and then return; there are no other faults. Nothing is lost, even with
// one copy of each row.
Trial leaving_trial(uint64_t seed) {
  Trial trial = random_trial(seed);
  trial.copies = 1;
  trial.remove_faults();
  Random random(mix(seed, 0x6c65617665));
  for (int i = 0; i < 6; ++i) {
    const Instant at{static_cast<int64_t>(random.uniform(0.2e9, 6e9))};
    trial.faults.push_back(
        sim::leave(at, NodeId{static_cast<uint32_t>(random.below(trial.nodes))}));
  }
  std::sort(trial.faults.begin(), trial.faults.end(),
            [](const auto& x, const auto& y) { return x.at < y.at; });
  return trial;
}

TEST(Swarm, No_rows_are_lost_when_nodes_leave_gracefully_and_rejoin) {
  TrialRunner runner;
  Statistics stats;
  uint64_t left = 0;
  const Seeds todo = seeds(200, 200);
  for (const uint64_t seed : todo) {
    const std::string replay_command = replay(seed);
    Trial trial = leaving_trial(seed);
    trial.verbose = todo.size() == 1;
    const Outcome outcome = runner.run(trial);
    stats.add(outcome);
    stats.copying += trial.copying;
    left += outcome.left;
    SCOPED_TRACE(to_string(trial) + "\n" + replay_command);
    EXPECT_EQ(outcome.error, "");
    EXPECT_EQ(outcome.rows_lost, 0u);
    EXPECT_EQ(outcome.fenced, 0u);
    if (!outcome.lost) {
      EXPECT_EQ(convergence_error(trial, outcome, runner), "");
    }
  }
  stats.print();
  if (todo.size() < 100) return;
  EXPECT_GT(left, 200u);
  EXPECT_LT(stats.lost, 20u);
}

TEST(Swarm, A_node_that_leaves_without_handing_over_its_state_is_caught) {
  TrialRunner runner;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Trial trial = leaving_trial(seed);
    trial.sabotage = ClusterSabotage::leaves_at_once;
    const Outcome outcome = runner.run(trial);
    if (outcome.rows_lost > 0 || !outcome.error.empty()) return;
  }
  FAIL() << "no seed lost rows or failed a check";
}

Trial without_defects(Trial trial) {
  trial.sabotage = ClusterSabotage::none;
  trial.store_accepts_all = trial.omits_exactly_once = false;
  if (trial.is_counting()) trial.copies = 2;
  return trial;
}

// Returns the first seed with which the deliberate defect is detected, or 0 if none of 300 is.
uint64_t seeds_until_caught(const std::function<void(Trial&)>& sabotage) {
  TrialRunner runner;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = random_trial(seed);
    sabotage(trial);
    const Outcome outcome = runner.run(trial);
    const std::string error = outcome.error + lost_rows_error(trial, outcome);
    if (error.empty()) continue;
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), error.c_str());
    const Trial sound = without_defects(trial);
    const Outcome control = runner.run(sound);
    EXPECT_EQ(control.error + lost_rows_error(sound, control), "") << "without the defect";
    return seed;
  }
  return 0;
}

TEST(Swarm, A_leader_that_assigns_finished_blocks_again_is_caught) {
  EXPECT_GT(
      seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::reassigns_finished_blocks; }),
      0u);
}

TEST(Swarm, A_successor_that_ignores_reports_of_finished_blocks_is_caught) {
  EXPECT_GT(
      seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::successor_ignores_blocks; }),
      0u);
}

TEST(Swarm, A_leader_that_drops_requests_sent_before_it_took_over_is_caught) {
  EXPECT_GT(
      seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::drops_early_requests; }), 0u);
}

TEST(Swarm, A_store_that_accepts_any_membership_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) { t.store_accepts_all = true; }), 0u);
}

TEST(Swarm, At_the_copying_level_a_block_that_is_done_twice_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) {
              t = counting_trial(t.seed);
              t.copying = true;
              t.sabotage = ClusterSabotage::reassigns_finished_blocks;
            }),
            0u);
}

TEST(Swarm, A_table_that_should_be_exact_and_is_not_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) {
              t = counting_trial(t.seed);
              t.placement = "static";
              t.copying = t.omits_exactly_once = true;
            }),
            0u);
}

TEST(Swarm, A_job_with_one_copy_that_should_have_two_is_caught) {
  for (const bool copying : {false, true}) {
    EXPECT_GT(seeds_until_caught([&](Trial& t) {
                t = counting_trial(t.seed);
                t.copying = copying;
                t.copies = 1;
              }),
              0u);
  }
}

TEST(Swarm, An_exception_may_end_the_job_only_if_no_other_member_is_left) {
  for (const bool is_last_member : {true, false}) {
    Watch watch(1, 1);
    watch.expect_throws_of(NodeId{0});
    Membership membership{Generation{1}, {}};
    for (uint32_t n = 0; n < 2; ++n) {
      const uint64_t instance = watch.add_process(NodeId{n}).instance;
      membership.members.push_back({NodeId{n}, "sim:0", 1, WorkerId{n}, instance});
    }
    for (uint32_t n = 0; n < 2; ++n) {
      watch.handle_notice(watch.latest_process(NodeId{n}), MembershipChanged{membership});
      watch.handle_notice(watch.latest_process(NodeId{n}), JobStarted{});
    }
    membership.generation = Generation{2};
    // Node 1 is frozen, and does not learn that it has been removed.
    if (is_last_member) membership.members.pop_back();
    watch.handle_notice(watch.latest_process(NodeId{0}), MembershipChanged{membership});
    watch.handle_notice(watch.latest_process(NodeId{0}),
                        JobOver{false, "step 2 throws because of --throw"});
    EXPECT_EQ(watch.error().empty(), is_last_member) << watch.error();
    EXPECT_EQ(watch.given_up(), is_last_member);
  }
}

// A trial without faults, to which a test adds its own.
Trial small_trial(uint32_t nodes) {
  Trial trial;
  trial.scheme = "gossip";
  trial.nodes = nodes;
  return trial;
}

Instant at(Duration time) { return Instant{} + time; }

// Node 1 asks to join node 0, which has the model in its program's memory.
Trial joining_trial(std::vector<sim::Fault> faults) {
  Trial trial = small_trial(1);
  trial.use_copying_level();
  trial.joining_nodes = 1;
  trial.faults = std::move(faults);
  trial.faults.push_back(sim::restart(at(milliseconds(100)), NodeId{1}));
  return trial;
}

// Their link stalls after each message of the admission in turn. Each node is half of the members,
// so either could remove the other.
TEST(Swarm, A_new_node_does_not_remove_the_only_node_that_has_the_model) {
  TrialRunner runner;
  std::set<NodeId> removed;
  for (int ms = 100; ms < 2000 && !removed.contains(NodeId{0}); ms += 20) {
    const Outcome outcome = runner.run(
        joining_trial({sim::clog({}, NodeId{1}, NodeId{0}, seconds(2), milliseconds(40)),
                       sim::clog({}, NodeId{0}, NodeId{1}, seconds(2), milliseconds(40)),
                       sim::cut_one_way(at(milliseconds(ms)), NodeId{0}, NodeId{1}, seconds(6))}));
    EXPECT_EQ(outcome.error, "") << ms;
    EXPECT_FALSE(outcome.lost) << ms;
    removed.insert(outcome.fenced_nodes.begin(), outcome.fenced_nodes.end());
  }
  EXPECT_EQ(removed.size(), 2u) << "the stalls must begin before and after the model has arrived";
}

// The job ends while a node waits for its admission, and that node's connection is not closed.
TEST(Swarm, A_joining_node_does_not_wait_forever_for_a_leader_that_has_gone) {
  const Outcome outcome = TrialRunner().run(joining_trial(
      {sim::store_outage(at(milliseconds(20)), seconds(3600)),
       sim::cut_one_way(at(milliseconds(110)), NodeId{0}, NodeId{1}, seconds(3600))}));
  EXPECT_EQ(outcome.error, "");
  EXPECT_EQ(outcome.max_nodes, 1u);
  EXPECT_GT(outcome.hours, 60.0 / 3600);  // one join timeout for the silence, and one to connect
  EXPECT_LT(outcome.hours, 0.1);
}

// The store is unavailable, so the node that throws still takes the killed node 1 for a member, and
// exits without ending the job. Then the store loses the membership. The job cannot start from
// scratch, because the node that threw is never restarted.
TEST(Swarm, A_job_is_lost_when_only_new_processes_remain_and_one_node_never_returns) {
  for (const uint32_t thrower : {0u, 2u}) {
    Trial trial = small_trial(3);
    trial.faults = {sim::store_outage(at(milliseconds(300)), seconds(4)),
                    sim::kill(at(milliseconds(500)), NodeId{1}),
                    sim::kill(at(milliseconds(600)), NodeId{2 - thrower}),
                    sim::store_data_loss(at(milliseconds(700)))};
    trial.restart_delay = milliseconds(50);
    trial.throwing_node = thrower, trial.throwing_step = 5;  // soon after both kills
    const Outcome outcome = TrialRunner().run(trial);
    EXPECT_EQ(outcome.error, "");
    EXPECT_TRUE(outcome.lost);
  }
}

TEST(Swarm, A_leaving_node_that_has_fallen_behind_does_not_remove_frozen_members) {
  Trial trial = small_trial(3);
  trial.model = "linear", trial.scheme = "async", trial.placement = "static", trial.copies = 2;
  ASSERT_TRUE(trial.has_large_tables());
  trial.faults = {sim::leave(at(milliseconds(20)), NodeId{1}),
                  sim::freeze(at(milliseconds(600)), NodeId{0}, seconds(4)),
                  sim::freeze(at(milliseconds(600)), NodeId{2}, seconds(4))};
  const Outcome outcome = TrialRunner().run(trial);
  EXPECT_EQ(outcome.error, "");
  EXPECT_FALSE(outcome.lost);
  EXPECT_EQ(outcome.rows_lost, 0u);
}

// A node that has thrown an exception no longer runs. If it were chosen as the last one to kill,
// the simulation would end before any node restarts.
TEST(Swarm, When_all_nodes_fail_the_last_one_killed_is_a_node_that_was_still_running) {
  Trial trial = small_trial(3);
  trial.throwing_node = 2, trial.throwing_step = 2;
  trial.all_fail_at = at(seconds(2));
  const Outcome outcome = TrialRunner().run(trial);
  EXPECT_EQ(outcome.error, "");
  EXPECT_FALSE(outcome.lost);
}

TEST(Swarm, There_are_blocks_of_data_for_several_workers) {
  for (const char* model : {"mf", "linear"}) {
    Trial trial = small_trial(5);
    trial.model = model;
    const LoadedTask loaded = load_task(job_of(trial), run_sequentially);
    EXPECT_GE(loaded.task->plan(5).blocks.size(), 5U) << model;
  }
}

TEST(Swarm, Training_without_backups_reaches_about_the_same_loss_as_with_them) {
  TrialRunner runner;
  Trial trial = small_trial(5);
  trial.scheme = "async", trial.placement = "replicate";
  double loss[2] = {};
  for (trial.seed = 1; trial.seed <= 10; ++trial.seed) {
    for (trial.copies = 1; trial.copies <= 2; ++trial.copies) {
      const Outcome outcome = runner.run(trial);
      ASSERT_EQ(outcome.error, "");
      loss[trial.copies - 1] += outcome.loss;
    }
  }
  EXPECT_LT(loss[0], 1.2 * loss[1]);
}

TEST(Swarm, A_job_that_grows_learns_like_one_that_began_with_as_many_replicas) {
  TrialRunner runner;
  Trial growing = small_trial(2), large = small_trial(4);
  growing.topology = large.topology = "complete";
  growing.joining_nodes = 2;
  for (const uint32_t n : {2U, 3U}) {
    growing.faults.push_back(sim::restart(at(milliseconds(10)), NodeId{n}));
  }
  double grown_loss = 0, large_loss = 0, small_loss = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    growing.seed = large.seed = seed;
    const Outcome outcome = runner.run(growing);
    EXPECT_EQ(outcome.error + convergence_error(growing, outcome, runner), "");
    grown_loss += outcome.loss, large_loss += runner.fault_free_loss(large),
        small_loss += runner.fault_free_loss(growing);
  }
  EXPECT_LT(grown_loss, 1.15 * large_loss);
  EXPECT_GT(large_loss, 1.4 * small_loss);  // so the small job would be the wrong baseline
}

TEST(Swarm, The_fault_free_loss_does_not_depend_on_earlier_trials) {
  const Trial trial = small_trial(5);
  Trial other = trial;
  other.seed = 2, other.compress = "quantise(4)";
  TrialRunner runner;
  EXPECT_NE(runner.fault_free_loss(other), runner.fault_free_loss(trial));
  EXPECT_EQ(runner.fault_free_loss(trial), TrialRunner().fault_free_loss(trial));
}

TEST(Swarm, The_ledger_accepts_only_counts_that_match_the_recorded_updates) {
  using enum Ledger::Presence;
  Ledger ledger;
  const Key row{3};
  for (const int ms : {10, 20, 30}) ledger.added(1, row, Instant{milliseconds(ms).ns});
  const Instant durable_before{milliseconds(25).ns};
  const auto rejects = [&](float value, Ledger::Presence p) {
    return !ledger.check(1, row, value, p, durable_before).empty();
  };
  EXPECT_FALSE(rejects(3, member));
  EXPECT_TRUE(rejects(2, member));
  EXPECT_TRUE(rejects(4, unknown));
  EXPECT_TRUE(rejects(2.5F, unknown));
  EXPECT_FALSE(rejects(0, unknown));
  EXPECT_TRUE(rejects(1, failed));
  EXPECT_FALSE(rejects(2, failed));
  EXPECT_FALSE(rejects(3, failed));
  EXPECT_TRUE(rejects(2, failed)) << "the count of a failed process must not decrease";
}

}  // namespace
}  // namespace hemiola::swarm

// Seeds x everything: whole jobs whose nodes die and return (tests/swarm/swarm.h).
//
//   swarm_test --for=SECONDS          as many seeds as the time allows; 0: without end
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
#include "tests/support/seeds.h"
#include "tests/swarm/swarm_count.h"
#include "tests/swarm/swarm_watch.h"

namespace hemiola::swarm {

namespace {

constexpr uint64_t kTellEvery = 5000;
constexpr int kMostFailures = 10;
// The factor by which faults may raise the loss of the last epoch.
constexpr double kToleratedLossRatio = 1.75;

class Clock {
 public:
  double seconds() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count();
  }

 private:
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

struct Sum {
  uint64_t seeds = 0, lost = 0, fenced = 0, views = 0, events = 0, rows_lost = 0, counted = 0;
  uint64_t partitions = 0, copying = 0;
  double hours = 0;
  std::map<sim::Fault::Kind, uint64_t> faults;
  Clock clock;

  void add(const Outcome& o) {
    ++seeds;
    lost += o.lost;
    fenced += o.fenced;
    views += o.views;
    events += o.events;
    rows_lost += o.rows_lost;
    counted += o.rows_counted;
    partitions += o.partitions;
    hours += o.hours;
    for (const auto& [kind, count] : o.faults) faults[kind] += count;
  }
  static void line(const char* what, uint64_t n) {
    std::printf("  %-22s %12llu\n", what, static_cast<unsigned long long>(n));
  }
  void print() const {
    std::printf("  %-22s %12.1f\n", "simulated hours", hours);
    std::printf("  %-22s %12.1f\n", "seconds", clock.seconds());
    line("seeds", seeds), line("events", events), line("views", views);
    for (const auto& [kind, count] : faults) line(sim::plural_of(kind), count);
    line("partitions", partitions), line("at the copying level", copying);
    line("nodes taken out", fenced), line("rows lost", rows_lost);
    line("rows counted out", counted);
    line("jobs without a node left", lost);
    std::fflush(stdout);
  }
};

// Empty if no rows were lost that should have survived.
std::string rows_missed(const Trial& trial, const Outcome& outcome) {
  if (!trial.counts() || outcome.rows_lost == 0 || outcome.both_died) return "";
  return std::to_string(outcome.rows_lost) +
         " rows were lost, though never both of their holders died";
}

// The loss of the trial's model before training, rounded up.
double untrained_loss(const Trial& trial) { return trial.model == "regression" ? 7 : 1; }

// Empty if the job has learnt about as much as without faults. Jobs that lost rows, or could have
// because there was one copy of them, are not checked.
std::string unlearnt(const Trial& trial, const Outcome& outcome, Yard& yard) {
  if (outcome.lost || outcome.rows_lost > 0 || trial.counts()) return "";
  if (!trial.averages() && trial.copies == 1) return "";
  const double calm = yard.calm_loss(trial);
  if (calm > untrained_loss(trial))
    return "the job diverges even without faults: " + std::to_string(calm);
  if (outcome.loss <= kToleratedLossRatio * calm) return "";
  // More replicas learn less in an epoch, also where nothing goes wrong.
  if (trial.averages() && outcome.max_nodes > trial.nodes) {
    Trial grown = trial;
    grown.nodes = outcome.max_nodes;
    return unlearnt(grown, outcome, yard);
  }
  return "the loss was " + std::to_string(outcome.loss) + ", and in a calm run " +
         std::to_string(calm);
}

TEST(Swarm, A_job_is_done_right_whatever_happens_to_its_nodes) {
  Yard yard;
  Sum sum;
  int failed = 0;
  const Seeds todo = seeds(100, 2700);
  const auto seconds = flag("--for=");
  const double time = seconds ? std::strtod(seconds->data(), nullptr) : 0;
  const auto over = [&] {
    if (!seconds) return sum.seeds >= todo.size();
    return time > 0 && sum.clock.seconds() >= time;
  };
  while (!over()) {
    Trial trial = random_trial(todo.front() + sum.seeds);
    if (flag("--copying")) trial.use_copying_level();
    const std::string again = replay(trial.seed) + (trial.copying ? " --copying" : "");
    trial.aloud = todo.size() == 1;
    trial.traced = flag("--trace").has_value();
    if (trial.aloud) std::printf("%s\n", to_string(trial).c_str());
    Outcome outcome = yard.run(trial);
    sum.add(outcome);
    sum.copying += trial.copying;
    if (outcome.wrong.empty()) outcome.wrong = rows_missed(trial, outcome);
    if (outcome.wrong.empty()) outcome.wrong = unlearnt(trial, outcome, yard);
    EXPECT_EQ(outcome.wrong, "") << to_string(trial) << "\n" << again;
    failed += !outcome.wrong.empty();
    if (failed == kMostFailures) break;
    if (sum.seeds % kTellEvery == 0) sum.print();
  }
  sum.print();
  if (todo.size() < 1000 || seconds) return;
  EXPECT_GT(sum.views, 2 * sum.seeds);  // otherwise the faults would not have the intended effect
  EXPECT_GT(sum.faults[sim::Fault::Kind::store_forgets], sum.seeds / 10);
  EXPECT_LT(sum.lost, sum.seeds / 20);
}

std::string what_went_wrong(const Trial& trial, Yard& yard) {
  const Outcome outcome = yard.run(trial);
  if (!outcome.wrong.empty()) return outcome.wrong;
  const std::string missed = rows_missed(trial, outcome);
  return missed.empty() ? unlearnt(trial, outcome, yard) : missed;
}

TEST(Swarm, Small_jobs_are_done_right_with_the_heartbeats_of_a_large_job) {
  Yard yard;
  const Seeds todo = seeds(20, 300);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed, static_cast<uint32_t>(4 + seed % 3));
    trial.counts_as_large = true;
    trial.aloud = todo.size() == 1;
    ASSERT_EQ(what_went_wrong(trial, yard), "") << to_string(trial) << "\n" << replay(seed);
  }
}

// A node joins the last node of a job, and their link stalls before the model has crossed it. Each
// is half of the members, so either could remove the other.
TEST(Swarm, A_new_node_does_not_remove_the_only_node_that_has_the_model) {
  Yard yard;
  const Outcome outcome = yard.run(random_trial(1507));
  EXPECT_EQ(outcome.wrong, "");
  EXPECT_TRUE(outcome.fenced_nodes.contains(NodeId{0}));  // the new node
  EXPECT_FALSE(outcome.lost);
}

// The last member stops while a node is joining, and that node's connection is never closed.
TEST(Swarm, A_joining_node_does_not_wait_forever_for_a_leader_that_has_gone) {
  Yard yard;
  EXPECT_EQ(yard.run(random_trial(4268)).wrong, "");
}

// Nodes 2 and 3 are killed while their links to node 1 are down, and so is the leader. Their new
// processes contact only the leader's, so node 1 must find out by itself that the old ones are
// gone.
TEST(Swarm, The_last_node_continues_when_it_finds_that_the_others_were_replaced) {
  Yard yard;
  const Outcome outcome = yard.run(random_trial(20532));
  EXPECT_EQ(outcome.wrong, "");
  EXPECT_FALSE(outcome.lost);
}

// The membership changes after the replicas were averaged at the end of an epoch, but before that
// end is recorded. When the workers repeat the operation, their replicas no longer differ.
TEST(Swarm, An_epoch_counts_its_examples_although_its_end_is_repeated) {
  Yard yard;
  EXPECT_EQ(yard.run(random_trial(22186)).wrong, "");
}

TEST(SlowSwarm, A_large_job_is_done_right_whatever_happens_to_its_nodes) {
  Yard yard;
  const auto nodes = flag("--nodes=");
  const Seeds todo = seeds(2, 7);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed, nodes ? static_cast<uint32_t>(std::atoi(nodes->data())) : 64);
    trial.aloud = todo.size() == 1;
    const Clock clock;
    EXPECT_EQ(what_went_wrong(trial, yard), "") << to_string(trial) << "\n" << replay(seed);
    std::printf("  seed %lu, %s under %s: %.1f s\n", seed, trial.model.c_str(),
                trial.scheme.c_str(), clock.seconds());
    std::fflush(stdout);
  }
}

// The loss of a run with faults is judged by that of one run without faults. That says something
// only if the latter hardly depends on the timing of the messages, which the seed determines.
TEST(SlowSwarm, A_large_job_without_faults_learns_alike_under_every_timing) {
  Yard yard;
  std::vector<double> losses;
  for (uint64_t seed = 2; seed <= 8; seed += 2) {
    losses.push_back(yard.calm_loss(
        {.seed = seed, .scheme = "bsp", .placement = "replicate", .copies = 2, .nodes = 64}));
  }
  EXPECT_LT(std::ranges::max(losses), kToleratedLossRatio * std::ranges::min(losses));
}

// A leave starts the first move. The ledger finds each loss that no node has said.
TEST(SlowSwarm, A_death_while_rows_move_costs_only_rows_of_which_both_holders_died) {
  Yard yard;
  const Seeds todo = seeds(100, 340);
  uint64_t in_moves = 0, with_loss = 0;
  for (const uint64_t seed : todo) {
    const std::string again = replay(seed);
    Trial trial = counting_trial(2 * seed + 1);
    draw_level(trial);
    trial.nodes = 5;
    trial.aloud = todo.size() == 1;
    Random random(seed);
    const auto any = [&] { return NodeId{static_cast<uint32_t>(random.below(trial.nodes))}; };
    trial.faults = {sim::leave(Instant{milliseconds(100).ns}, any())};
    trial.kills_in_moves = 1 + seed % 3;
    if (random.chance(0.5))
      trial.faults.push_back(sim::kill(Instant{seconds(random.uniform(0, 1)).ns}, any()));
    const Outcome outcome = yard.run(trial);
    EXPECT_EQ(outcome.wrong + rows_missed(trial, outcome), "") << to_string(trial) << "\n" << again;
    in_moves += outcome.deaths_in_moves, with_loss += outcome.rows_lost > 0;
  }
  Sum::line("deaths while rows move", in_moves), Sum::line("jobs that lost rows", with_loss);
  EXPECT_GE(in_moves, todo.size() / 2);
}

TEST(Swarm, Lent_rows_are_found_again_whatever_happens_to_the_nodes) {
  Yard yard;
  const Seeds todo = seeds(20, 700);
  for (const uint64_t seed : todo) {
    Trial trial = random_trial(seed);
    if (trial.counts()) continue;
    trial.rotate();
    trial.aloud = todo.size() == 1;
    Outcome outcome = yard.run(trial);
    if (outcome.wrong.empty()) outcome.wrong = unlearnt(trial, outcome, yard);
    ASSERT_EQ(outcome.wrong, "") << to_string(trial) << "\n" << replay(seed);
  }
}

// Many deaths and a long run need no more memory than few and a short one.
TEST(SlowSwarm, What_is_remembered_is_bounded_however_many_die) {
  Yard yard;
  for (const auto& [scheme, placement] : std::vector<std::pair<const char*, const char*>>{
           {"bsp", "static"}, {"ssp(2)", "relocate"}, {"essp(2)", "nups"}, {"async", "intent"}}) {
    TableStateMachine::Bookkeeping most[2];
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
      trial.back_after = milliseconds(100);
      const Outcome outcome = yard.run(trial);
      ASSERT_EQ(outcome.wrong, "");
      most[longer] = outcome.bookkeeping;
      EXPECT_EQ(outcome.faults.at(sim::Fault::Kind::kill), trial.faults.size());
    }
    // Never more than the table itself.
    EXPECT_LE(most[1].log_bytes, kCountedRows * kCountedLives * sizeof(float));
    EXPECT_LE(most[1].log_bytes, 2 * most[0].log_bytes);
    // Rows become hot only in the longer run, so the shorter one is no measure for this.
    EXPECT_LE(most[1].directory_entries, kCountedRows);
  }
}

// Nodes are asked to leave and then return; there are no other faults. Nothing is lost, even with
// one copy of each row.
Trial leaving_trial(uint64_t seed) {
  Trial trial = random_trial(seed);
  trial.copies = 1;
  trial.be_calm();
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

TEST(SlowSwarm, Nothing_is_lost_when_nodes_leave_and_come) {
  Yard yard;
  Sum sum;
  uint64_t left = 0;
  const Seeds todo = seeds(200, 200);
  for (const uint64_t seed : todo) {
    const std::string again = replay(seed);
    Trial trial = leaving_trial(seed);
    trial.aloud = todo.size() == 1;
    const Outcome outcome = yard.run(trial);
    sum.add(outcome);
    sum.copying += trial.copying;
    left += outcome.left;
    SCOPED_TRACE(to_string(trial) + "\n" + again);
    EXPECT_EQ(outcome.wrong, "");
    EXPECT_EQ(outcome.rows_lost, 0u);
    EXPECT_EQ(outcome.fenced, 0u);
    if (!outcome.lost) {
      EXPECT_EQ(unlearnt(trial, outcome, yard), "");
    }
  }
  sum.print();
  if (todo.size() < 100) return;
  EXPECT_GT(left, 200u);
  EXPECT_LT(sum.lost, 20u);
}

TEST(Swarm, A_node_that_leaves_and_hands_nothing_over_is_caught) {
  Yard yard;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Trial trial = leaving_trial(seed);
    trial.sabotage = ClusterSabotage::leaves_at_once;
    const Outcome outcome = yard.run(trial);
    if (outcome.rows_lost > 0 || !outcome.wrong.empty()) return;
  }
  FAIL() << "nobody missed what it had";
}

// Deliberate defects must be noticed soon.
uint64_t seeds_until_caught(const std::function<void(Trial&)>& sabotage) {
  Yard yard;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = random_trial(seed);
    sabotage(trial);
    const Outcome outcome = yard.run(trial);
    const std::string wrong = outcome.wrong + rows_missed(trial, outcome);
    if (wrong.empty()) continue;
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), wrong.c_str());
    return seed;
  }
  return 0;
}

TEST(SlowSwarm, A_leader_that_deals_out_again_what_was_done_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::assigns_again; }), 0u);
}

TEST(SlowSwarm, A_deputy_that_forgets_what_it_is_told_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::deputy_forgets; }), 0u);
}

TEST(SlowSwarm, A_leader_that_does_not_hear_before_it_knows_that_it_leads_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) { t.sabotage = ClusterSabotage::deaf_until_it_leads; }),
            0u);
}

TEST(SlowSwarm, A_store_that_accepts_any_membership_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) { t.store_accepts_all = true; }), 0u);
}

TEST(SlowSwarm, At_the_copying_level_a_block_that_is_done_twice_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) {
              t = counting_trial(t.seed);
              t.copying = true;
              t.sabotage = ClusterSabotage::assigns_again;
            }),
            0u);
}

TEST(SlowSwarm, A_table_that_should_be_exact_and_is_not_is_caught) {
  EXPECT_GT(seeds_until_caught([](Trial& t) {
              t = counting_trial(t.seed);
              t.placement = "static";
              t.copying = t.omits_exact = true;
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

TEST(Swarm, A_throw_may_end_the_job_only_where_nobody_else_is_left_in_the_view) {
  for (const bool last : {true, false}) {
    Watch watch(1, 1);
    watch.expect_throws_of(NodeId{0});
    Membership membership{Generation{1}, {}};
    for (uint32_t n = 0; n < 2; ++n) {
      const uint64_t instance = watch.born(NodeId{n}).instance;
      membership.members.push_back({NodeId{n}, "sim:0", 1, WorkerId{n}, instance});
    }
    for (uint32_t n = 0; n < 2; ++n) {
      watch.heard(watch.life(NodeId{n}), MembershipChanged{membership});
      watch.heard(watch.life(NodeId{n}), JobStarted{});
    }
    membership.generation = Generation{2};
    if (last) membership.members.pop_back();  // node 1 is frozen, and knows nothing of it
    watch.heard(watch.life(NodeId{0}), MembershipChanged{membership});
    watch.heard(watch.life(NodeId{0}), JobOver{false, "step 2 throws, as --throw asks"});
    EXPECT_EQ(watch.wrong().empty(), last) << watch.wrong();
    EXPECT_EQ(watch.given_up(), last);
  }
}

// Nothing happens to it but what a test adds.
Trial small_trial(uint32_t nodes) {
  Trial trial;
  trial.scheme = "gossip";
  trial.nodes = nodes;
  return trial;
}

Instant at(Duration time) { return Instant{} + time; }

// The store is away, so who throws still counts on node 1, which was killed, and goes alone. Then
// the view is forgotten, and one node is missing to begin anew.
TEST(Swarm, A_job_is_lost_when_only_newcomers_are_left_and_a_node_stays_away) {
  for (const uint32_t thrower : {0u, 2u}) {
    Trial trial = small_trial(3);
    trial.faults = {sim::store_away(at(milliseconds(300)), seconds(4)),
                    sim::kill(at(milliseconds(500)), NodeId{1}),
                    sim::kill(at(milliseconds(600)), NodeId{2 - thrower}),
                    sim::store_forgets(at(milliseconds(700)))};
    trial.back_after = milliseconds(50);
    trial.throwing_node = thrower, trial.throwing_step = 5;  // soon after both kills
    const Outcome outcome = Yard().run(trial);
    EXPECT_EQ(outcome.wrong, "");
    EXPECT_TRUE(outcome.lost);
  }
}

TEST(Swarm, A_leaving_node_that_has_fallen_behind_does_not_depose_members_that_are_frozen) {
  Trial trial = small_trial(3);
  trial.model = "linear", trial.scheme = "async", trial.placement = "static", trial.copies = 2;
  ASSERT_TRUE(trial.large());
  trial.faults = {sim::leave(at(milliseconds(20)), NodeId{1}),
                  sim::freeze(at(milliseconds(600)), NodeId{0}, seconds(4)),
                  sim::freeze(at(milliseconds(600)), NodeId{2}, seconds(4))};
  const Outcome outcome = Yard().run(trial);
  EXPECT_EQ(outcome.wrong, "");
  EXPECT_FALSE(outcome.lost);
  EXPECT_EQ(outcome.rows_lost, 0u);
}

// Else the world ends before anybody comes again: one that has thrown does not count as alive.
TEST(Swarm, When_all_die_the_last_one_is_one_that_was_at_work) {
  Trial trial = small_trial(3);
  trial.throwing_node = 2, trial.throwing_step = 2;
  trial.all_die = at(seconds(2));
  const Outcome outcome = Yard().run(trial);
  EXPECT_EQ(outcome.wrong, "");
  EXPECT_FALSE(outcome.lost);
}

TEST(Swarm, There_are_blocks_of_data_for_several_workers) {
  for (const char* model : {"mf", "linear"}) {
    Trial trial = small_trial(5);
    trial.model = model;
    const LoadedTask loaded = load_task(job_of(trial), in_order);
    EXPECT_GE(loaded.task->plan(5).blocks.size(), 5U) << model;
  }
}

TEST(SlowSwarm, Rows_without_backups_are_learnt_as_well_as_rows_with_them) {
  Yard yard;
  Trial trial = small_trial(5);
  trial.scheme = "async", trial.placement = "replicate";
  double loss[2] = {};
  for (trial.seed = 1; trial.seed <= 10; ++trial.seed) {
    for (trial.copies = 1; trial.copies <= 2; ++trial.copies) {
      const Outcome outcome = yard.run(trial);
      ASSERT_EQ(outcome.wrong, "");
      loss[trial.copies - 1] += outcome.loss;
    }
  }
  EXPECT_LT(loss[0], 1.2 * loss[1]);
}

TEST(SlowSwarm, A_job_that_grows_learns_like_one_that_began_with_as_many_replicas) {
  Yard yard;
  Trial grows = small_trial(2), large = small_trial(4);
  grows.topology = large.topology = "complete";
  grows.newcomers = 2;
  for (const uint32_t n : {2U, 3U}) {
    grows.faults.push_back(sim::restart(at(milliseconds(10)), NodeId{n}));
  }
  double of_grown = 0, of_large = 0, of_small = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    grows.seed = large.seed = seed;
    const Outcome outcome = yard.run(grows);
    EXPECT_EQ(outcome.wrong + unlearnt(grows, outcome, yard), "");
    of_grown += outcome.loss, of_large += yard.calm_loss(large), of_small += yard.calm_loss(grows);
  }
  EXPECT_LT(of_grown, 1.15 * of_large);
  EXPECT_GT(of_large, 1.4 * of_small);  // so the small job is no measure for it
}

TEST(Swarm, A_calm_run_does_not_depend_on_what_ran_before) {
  const Trial trial = small_trial(5);
  Trial other = trial;
  other.seed = 2, other.compress = "quantise(4)";
  Yard yard;
  EXPECT_NE(yard.calm_loss(other), yard.calm_loss(trial));
  EXPECT_EQ(yard.calm_loss(trial), Yard().calm_loss(trial));
}

TEST(Swarm, The_ledger_knows_what_must_be_in_a_row) {
  using enum Ledger::Presence;
  Ledger ledger;
  const Key row{3};
  for (const int ms : {10, 20, 30}) ledger.added(1, row, Instant{milliseconds(ms).ns});
  const Instant safe{milliseconds(25).ns};
  const auto wrong = [&](float value, Ledger::Presence p) {
    return !ledger.check(1, row, value, p, safe).empty();
  };
  EXPECT_FALSE(wrong(3, here));
  EXPECT_TRUE(wrong(2, here));
  EXPECT_TRUE(wrong(4, unheard_of));
  EXPECT_TRUE(wrong(2.5F, unheard_of));
  EXPECT_FALSE(wrong(0, unheard_of));
  EXPECT_TRUE(wrong(1, gone));
  EXPECT_FALSE(wrong(2, gone));
  EXPECT_FALSE(wrong(3, gone));
  EXPECT_TRUE(wrong(2, gone)) << "what was seen of the dead must stay";
}

}  // namespace
}  // namespace hemiola::swarm

// The oracle of step_faults_test.cc, for a program with tables. Every micro-batch must also read
// the rows that it reads in one worker that trains alone.
#include <gtest/gtest.h>

#include <cstdio>

#include "tests/steps/faulty_job.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

const Training kWithTables{.has_tables = true};

TEST(RowFaults, Every_node_is_bit_identical_to_a_single_worker_whatever_fails) {
  const Seeds all_seeds = seeds(100, 2'000);
  const Training with_leases{.micro_batches = 19, .has_tables = true};
  const Observations expected = train_alone(kWithTables), leased = train_alone(with_leases);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const bool leases = seed % 7 == 0;
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, leases ? with_leases : kWithTables);
    if (leases) job.with_leases();
    const Tally before = tally;
    ASSERT_EQ(job.with_devices().with_machines().run(leases ? leased : expected, tally), "")
        << replay_hint;
    if (tally.model_lost == before.model_lost) continue;
    // The oracle would take any error of all nodes for a loss of the model.
    std::set<ErrorCode> errors;
    for (const FaultyJob::Process& process : job.processes()) {
      // A new node may be the one that finds rows missing, before its program has seen the model.
      if (process.error == ErrorCode::state_lost || (process.error && process.seen.has_model))
        errors.insert(*process.error);
    }
    const bool rows_are_lost = errors.erase(ErrorCode::state_lost) > 0;
    if (rows_are_lost) errors.erase(ErrorCode::job_failed);
    // Those that removed a node may have missed its rows, or have been killed since.
    if (rows_are_lost || tally.kills > before.kills) errors.erase(ErrorCode::removed);
    EXPECT_EQ(errors, std::set<ErrorCode>()) << replay_hint;
  }
  std::printf(
      "  %lu jobs finished, %lu stopped, %lu lost rows or never began; %lu kills, %lu joins\n",
      tally.finished, tally.stopped, tally.model_lost, tally.kills, tally.joins);
  if (all_seeds.size() < 100) return;
  // A second failure often comes before the copies are restored. The next three tests allow no
  // loss.
  EXPECT_GT(tally.finished, all_seeds.size() / 2);
  EXPECT_GT(tally.kills, all_seeds.size() / 2);
  EXPECT_GT(tally.joins, all_seeds.size() / 4);
}

TEST(RowFaults, The_bits_stay_the_same_while_the_shares_move_to_the_faster_machines) {
  const Training longer{.epochs = 30, .has_tables = true};
  const Observations expected = train_alone(longer);
  const Seeds all_seeds = seeds(4, 100);
  size_t jobs_with_moves = 0;
  for (const uint64_t seed : all_seeds) {
    bool has_moved = false;
    Hardware hardware{.machines = {1, 2, 3, 4, 5, 6}, .first_nodes = 4, .has_crashes = false};
    hardware.on_log = [&](Instant, std::string_view line) {
      has_moved = has_moved || line.starts_with("the rows are spread");
    };
    Tally tally;
    ASSERT_EQ(FaultyJob(seed, Sabotage::none, false, longer, hardware).run(expected, tally), "")
        << replay(seed);
    ASSERT_EQ(tally.finished, 1u) << replay(seed);
    jobs_with_moves += has_moved;
  }
  EXPECT_GE(jobs_with_moves, all_seeds.size() / 2);
}

Instant at(double time) { return Instant{} + seconds(time); }

// Returns what is wrong with a job that must finish.
std::string run_to_end(uint64_t seed, const Hardware& hardware, bool verbose) {
  static const Observations expected = train_alone(kWithTables);
  FaultyJob job(seed, Sabotage::none, verbose, kWithTables, hardware);
  Tally tally;
  std::string wrong = job.run(expected, tally);
  for (const FaultyJob::Process& process : job.processes())
    wrong += first_difference(process.seen, expected);
  return wrong + (tally.finished == 1 ? "" : " It has not finished.");
}

// Runs the job, and returns a random time at which a new machine's copies were being filled.
std::optional<Instant> while_copies_are_filled(uint64_t seed, Hardware hardware) {
  std::optional<Instant> joined, filled;
  hardware.on_log = [&](Instant now, std::string_view line) {
    if (!joined && line.find("joined: continuing") != line.npos) joined = now;
    if (joined && !filled && line.starts_with("the rows are spread")) filled = now;
  };
  EXPECT_EQ(run_to_end(seed, hardware, false), "");
  if (!filled) return std::nullopt;
  return *joined + seconds(Random(seed).uniform() * (*filled - *joined).seconds());
}

// Two machines of two nodes begin, a third joins, and then any of them is lost.
TEST(RowFaults, The_loss_of_a_machine_loses_no_row_even_while_copies_are_being_filled) {
  const Seeds all_seeds = seeds(24, 600);
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    Hardware hardware{.machines = {1, 1, 2, 2, 3, 3}, .first_nodes = 4, .has_crashes = false};
    for (const uint32_t node : {4u, 5u})
      hardware.faults.push_back(sim::restart(at(0.05), NodeId{node}));
    const auto loss = while_copies_are_filled(seed, hardware);
    ASSERT_TRUE(loss) << replay_hint;
    const auto first_lost = static_cast<uint32_t>(seed % 3) * 2;
    for (const uint32_t node : {first_lost, first_lost + 1})
      hardware.faults.push_back(sim::kill(*loss, NodeId{node}));
    ASSERT_EQ(run_to_end(seed, hardware, all_seeds.size() == 1), "") << replay_hint;
  }
}

// Each of the two has a quorum, and the first to propose wins.
TEST(RowFaults, A_broken_link_does_not_remove_the_only_holder_in_favour_of_a_new_node) {
  const Seeds all_seeds = seeds(24, 300);
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    Hardware hardware{.machines = {1, 2, 3, 4, 5, 6}, .first_nodes = 1, .has_crashes = false};
    hardware.faults = {sim::restart(at(0.05), NodeId{1})};
    const auto loss = while_copies_are_filled(seed, hardware);
    ASSERT_TRUE(loss) << replay_hint;
    hardware.faults.push_back(sim::drop_link(*loss, NodeId{0}, NodeId{1}, seconds(0.1)));
    ASSERT_EQ(run_to_end(seed, hardware, all_seeds.size() == 1), "") << replay_hint;
  }
}

TEST(RowFaults, Nodes_that_leave_hand_over_the_only_copy_of_their_rows) {
  const Seeds all_seeds = seeds(30, 1'000);
  size_t departures = 0;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    Random random(seed);
    Hardware hardware{.machines = {1, 2, 3, 4, 5, 6},
                      .first_nodes = 3,
                      .has_crashes = false,
                      .settings = {"sync.copies=1"}};
    const auto spared = static_cast<uint32_t>(random.below(3));
    for (uint32_t node = 0; node < 4; ++node) {
      if (node == spared) continue;
      const Instant time = at(random.uniform(0.05, 0.3));
      hardware.faults.push_back(node == 3 ? sim::restart(time, NodeId{node})
                                          : sim::leave(time, NodeId{node}));
    }
    hardware.on_log = [&](Instant, std::string_view line) {
      departures += line.ends_with("has left");
    };
    ASSERT_EQ(run_to_end(seed, hardware, all_seeds.size() == 1), "") << replay_hint;
  }
  EXPECT_GE(departures, all_seeds.size() / 2);
}

TEST(RowFaults, Holders_whose_copies_differ_stop_the_job_unless_it_only_warns) {
  Hardware hardware{.machines = {1, 2, 3, 4, 5, 6}, .first_nodes = 3, .has_crashes = false};
  const auto error_of_job = [&](uint64_t seed) {
    FaultyJob job(seed, Sabotage::sums_in_order_of_arrival, false, kWithTables, hardware);
    Tally tally;
    job.run({}, tally);
    return job.processes().front().error;
  };
  uint64_t seed = 1;
  while (seed < 20 && error_of_job(seed) != ErrorCode::disputed) ++seed;
  ASSERT_LT(seed, 20u);

  bool has_warned = false;
  hardware.settings = {"cluster.on_mismatch=warn"};
  hardware.on_log = [&](Instant, std::string_view line) {
    has_warned = has_warned || line.find("different copies") != line.npos;
  };
  EXPECT_EQ(error_of_job(seed), std::nullopt);
  EXPECT_TRUE(has_warned);
}

TEST(RowFaults, Each_deliberate_defect_is_caught) {
  using enum Sabotage;
  const Observations expected = train_alone(kWithTables);
  for (const Sabotage sabotage :
       {answers_early, answers_late, reports_before_gradients, forgets_to_resend,
        sums_stale_gradients, drops_update_before_resume, sums_in_order_of_arrival,
        forgets_push_counts}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 300 && !is_caught; ++seed)
      is_caught = !FaultyJob(seed, sabotage, false, kWithTables)
                       .with_machines()
                       .run(expected, tally)
                       .empty();
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

}  // namespace
}  // namespace hemiola::test

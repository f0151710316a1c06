// Simulated jobs under `backup_workers`.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "hemiola/average/graphs/graph_for_test.h"
#include "tests/averaging/average_rounds.h"

namespace hemiola::averaging {
namespace {

const char* const kTopologies[] = {"", "ring", "random(3)", "complete", "star", "torus", "tree"};

// A step takes 1 ms plus an exponentially distributed time with a mean of 0.2 ms. With probability
// 1 / n it takes six times as long.
Duration straggling_step_time(uint64_t seed, uint32_t n, WorkerId w, uint32_t step) {
  Random random(mix(seed, w.value, step));
  double ms = 1 - 0.2 * std::log(1 - random.uniform());
  if (random.chance(1.0 / n)) ms *= 6;
  return microseconds(static_cast<int64_t>(1000 * ms));
}

Trial backup_trial(uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.rule = parse_average("backup_workers");
  trial.options.topology = kTopologies[seed % std::size(kTopologies)];
  Random random(seed);
  trial.nodes = 1 + static_cast<uint32_t>(random.below(6));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.floats = 1 + static_cast<uint32_t>(random.below(40));
  trial.steps = 30;
  // The jitter ranges from zero to almost the duration of a step.
  trial.network.jitter = microseconds(static_cast<int64_t>(random.below(3) * 400));
  trial.network.latency = microseconds(static_cast<int64_t>(5 + random.below(2) * 600));
  const uint32_t n = trial.workers();
  trial.step_duration = [seed, n](WorkerId w, uint32_t step) {
    return straggling_step_time(seed, n, w, step);
  };
  return trial;
}

void expect_valid_mixing_weights(const RoundsRecorder& watch, uint32_t round) {
  const auto& records = watch.rounds().at(round);
  watch.used(round);  // checks that both ends of each edge agree
  for (const auto& [w, record] : records) {
    double sum = record.row.own_weight;
    for (const double of : record.row.neighbour_weights) sum += of;
    EXPECT_NEAR(sum, 1, 1e-12);
    EXPECT_GT(record.row.own_weight, 0);
    for (size_t i = 0; i < record.used.size(); ++i) {
      const uint32_t peer = watch.graph().neighbours[w][i];
      if (!record.used[i]) {
        EXPECT_EQ(record.row.neighbour_weights[i], 0);
        continue;
      }
      const auto& back = watch.graph().neighbours[peer];
      const size_t at = std::find(back.begin(), back.end(), w) - back.begin();
      EXPECT_EQ(record.row.neighbour_weights[i], records.at(peer).row.neighbour_weights[at]);
    }
  }
}

TEST(AverageBackup, Both_ends_agree_on_every_edge_and_the_mean_is_preserved) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = backup_trial(seed);
    RoundsRecorder watch(trial);
    const auto starts = set_random_initial_values(trial);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    Vectors x = in_double(starts);
    for (const auto& [round, records] : watch.rounds()) {
      expect_valid_mixing_weights(watch, round);
      x = watch.mixed(x, round);
    }
    const auto wanted = mean_of(starts);
    for (size_t i = 0; i < wanted.size(); ++i) {
      EXPECT_NEAR(result.mean(i), wanted[i], 1e-3) << seed;
      for (uint32_t w = 0; w < trial.workers(); ++w) {
        EXPECT_NEAR(result.values[w][i], x[w][i], 1e-3) << seed;
      }
    }
  }
}

TEST(AverageBackup, All_replicas_converge_to_the_mean_of_their_initial_values) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Trial trial = backup_trial(seed);
    trial.options.topology = seed % 2 ? "random(3)" : "complete";
    trial.steps = 400;
    const auto wanted = mean_of(set_random_initial_values(trial));
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed;
    EXPECT_LT(result.max_distance_from(wanted), 2e-3) << seed;
  }
}

TEST(AverageBackup, Every_cycle_brings_the_replicas_nearer_to_their_mean) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = backup_trial(seed);
    RoundsRecorder watch(trial);
    const auto starts = set_random_initial_values(trial);
    ASSERT_TRUE(run(trial).outcome.finished) << seed;
    Vectors x = in_double(starts);
    const auto cycles = watch.cycles();
    size_t cycle = 1;
    double before = spread_of(x);
    for (const auto& [round, records] : watch.rounds()) {
      if (cycle < cycles.size() && round == cycles[cycle]) {
        EXPECT_LT(spread_of(x), before * (1 - 1e-9) + 1e-20) << seed << " cycle " << cycle;
        before = spread_of(x);
        ++cycle;
      }
      x = watch.mixed(x, round);
    }
  }
}

// A job with very fast messages, whose workers start together.
Trial fast_network_trial(const std::string& rule, uint64_t seed, uint32_t n, const char* topology) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average(rule);
  trial.options.topology = topology;
  trial.nodes = n;
  trial.floats = 3;
  trial.network.latency = microseconds(1);
  trial.network.jitter = Duration{};
  trial.start_spread = Duration{};
  return trial;
}

// Decides when a round closes, given the times at which all workers finish their steps. A round
// closes as soon as both ends of some tree edge, which the cycle has not used yet, have finished
// their steps. All workers that have finished by then take part.
class Oracle {
 public:
  explicit Oracle(const Graph& tree) : n_(tree.size()), tree_(edges_of(tree)), used_(n_ - 1) {}

  int64_t closes_at(const std::vector<int64_t>& done) const {
    int64_t first = INT64_MAX;
    for (size_t e = 0; e < tree_.size(); ++e) {
      if (!used_[e]) first = std::min(first, std::max(done[tree_[e].a], done[tree_[e].b]));
    }
    return first;
  }
  void end(const std::vector<bool>& active) {
    for (size_t e = 0; e < tree_.size(); ++e) {
      used_[e] = used_[e] || (active[tree_[e].a] && active[tree_[e].b]);
    }
    if (std::count(used_.begin(), used_.end(), true) + 1 == n_) used_.assign(n_ - 1, false);
  }

 private:
  long n_;
  std::vector<Edge> tree_;
  std::vector<bool> used_;
};

// A worker that ends its step while the message `close` is still spreading may or may not take part
// in the round. Such borderline cases must be rare.
TEST(AverageBackupTree, Each_round_has_the_participants_that_the_oracle_chooses) {
  constexpr int64_t kRoundTripNs = 200'000;  // a bound on reaching all workers and returning
  uint64_t compared = 0, borderline_cases = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const auto n = static_cast<uint32_t>(3 + seed % 8);
    Trial trial =
        fast_network_trial("backup_workers", seed, n, kTopologies[seed % std::size(kTopologies)]);
    trial.steps = 40;
    trial.step_duration = [seed, n](WorkerId w, uint32_t step) {
      return Duration{100 * straggling_step_time(seed, n, w, step).ns};
    };
    RoundsRecorder watch(trial);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed;
    Oracle oracle(watch.tree());
    std::vector<uint32_t> step(n);
    int64_t last_close = 0;
    for (const auto& [round, records] : watch.rounds()) {
      if (std::ranges::contains(step, trial.steps)) break;
      std::vector<int64_t> done;
      for (uint32_t w = 0; w < n; ++w) {
        const int64_t began = step[w] == 0 ? 0 : result.step_ends[w][step[w] - 1].ns;
        done.push_back(began + trial.step_duration(WorkerId{w}, step[w]).ns);
      }
      const int64_t closed = oracle.closes_at(done);
      const int64_t known_to_all = std::max(closed, last_close + kRoundTripNs) + kRoundTripNs;
      std::vector<bool> active(n);
      for (uint32_t w = 0; w < n; ++w) {
        active[w] = records.contains(w);
        const bool is_borderline =
            done[w] > closed - kRoundTripNs && done[w] <= known_to_all && done[w] != closed;
        borderline_cases += is_borderline;
        EXPECT_TRUE(is_borderline || active[w] == (done[w] <= closed))
            << seed << " round " << round;
        ++compared;
        step[w] += active[w];
      }
      oracle.end(active);
      last_close = closed;
    }
  }
  EXPECT_GT(compared, 30'000u);
  EXPECT_LT(borderline_cases, compared / 50);
}

// With equal speeds all workers are ready whenever a round closes.
TEST(AverageBackup, With_equal_speeds_the_result_has_the_same_bits_as_under_consensus) {
  for (const char* topology : {"ring", "random(3)", "complete", "star"}) {
    std::vector<std::vector<float>> values[2];
    for (const bool backup : {false, true}) {
      const std::string rule = "backup_workers";
      Trial trial = fast_network_trial(backup ? rule : "consensus", 7, 8, topology);
      trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
        for (float& v : x) v += 0.1f * (static_cast<float>(w.value + step % 3) - v);
      };
      const Result result = run(trial);
      ASSERT_TRUE(result.outcome.finished);
      values[backup] = result.values;
    }
    EXPECT_EQ(values[0], values[1]) << topology;
  }
}

TEST(AverageBackup, Two_workers_wait_for_each_other) {
  Trial trial = fast_network_trial("backup_workers", 3, 2, "complete");
  trial.step_duration = [](WorkerId w, uint32_t step) {
    return straggling_step_time(3, 2, w, step);
  };
  RoundsRecorder watch(trial);
  ASSERT_TRUE(run(trial).outcome.finished);
  EXPECT_EQ(watch.rounds().size(), trial.steps);
  EXPECT_EQ(watch.participation(0).missed + watch.participation(1).missed, 0u);
}

// Ten workers are on a random graph, and some steps take six times as long. An iteration is a
// round.
TEST(AverageBackup, An_iteration_takes_less_than_half_as_long_as_under_consensus) {
  double round_seconds[2] = {}, steps_per_second[2] = {};
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    for (const bool backup : {false, true}) {
      const std::string rule = "backup_workers";
      Trial trial = fast_network_trial(backup ? rule : "consensus", seed, 10, "random(4)");
      trial.steps = 200;
      trial.network.latency = microseconds(20);
      trial.step_duration = [seed](WorkerId w, uint32_t step) {
        return straggling_step_time(seed, 10, w, step);
      };
      RoundsRecorder watch(trial);
      uint32_t rounds = 0;
      Instant end;
      const Result result = run(trial);
      ASSERT_TRUE(result.outcome.finished);
      // Measure only until the first worker has no work left.
      for (const auto& ends : result.step_ends) {
        end = end.ns == 0 ? ends.back() : std::min(end, ends.back());
      }
      for (const auto& [round, records] : watch.rounds()) {
        for (const auto& [w, record] : records) {
          uint64_t before = 0;
          for (const auto& [r, list] : watch.rounds()) before += r < round && list.contains(w);
          if (before < trial.steps && result.step_ends[w][before] <= end) {
            rounds = std::max(rounds, round + 1);
          }
          break;
        }
      }
      round_seconds[backup] += (end - Instant{}).seconds() / rounds / 5;
      for (const auto& ends : result.step_ends) {
        const auto done =
            std::count_if(ends.begin(), ends.end(), [&](Instant t) { return t <= end; });
        steps_per_second[backup] += static_cast<double>(done) / (end - Instant{}).seconds() / 5;
      }
    }
  }
  const double reduction = 1 - round_seconds[1] / round_seconds[0];
  RecordProperty("cut", std::to_string(reduction));
  printf("an iteration takes %.2f ms instead of %.2f ms: %.0f %% less; %.2f times the steps/s\n",
         1e3 * round_seconds[1], 1e3 * round_seconds[0], 100 * reduction,
         steps_per_second[1] / steps_per_second[0]);
  EXPECT_GE(reduction, 0.55);
}

TEST(AverageBackup, Replicas_are_sent_only_along_used_edges_and_control_messages_are_small) {
  Trial trial = backup_trial(12);
  trial.nodes = 8;
  trial.workers_per_node = 1;
  trial.floats = 1000;
  trial.has_tiny_chunks = false;
  RoundsRecorder watch(trial);
  size_t largest_control_message = 0;
  uint64_t replicas_sent = 0;
  trial.alter_messages = [&](std::vector<Outbox::Send>& sends, size_t first) {
    for (size_t i = first; i < sends.size(); ++i) {
      if (sends[i].kind == Kind::mix) {
        ++replicas_sent;
      } else if (sends[i].kind < Kind::propose && sends[i].kind > Kind::mix) {
        largest_control_message = std::max(largest_control_message, sends[i].body.size());
      }
    }
  };
  ASSERT_TRUE(run(trial).outcome.finished);
  uint64_t used = 0;
  for (const auto& [round, records] : watch.rounds()) used += watch.used(round).size();
  EXPECT_EQ(replicas_sent, 2 * used);
  EXPECT_GT(largest_control_message, 0u);
  EXPECT_LE(largest_control_message + 32, 100u);
}

TEST(AverageBackup, The_same_seed_gives_the_same_bits) {
  Trial trial = backup_trial(9);
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (float& v : x) v += 0.1f * static_cast<float>(mix(w.value, step) % 100);
  };
  const Result one = run(trial), two = run(trial);
  EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
  EXPECT_EQ(one.values, two.values);
}

}  // namespace
}  // namespace hemiola::averaging

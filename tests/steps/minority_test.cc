// The network of a simulated job of exact steps splits, and the membership store hears one side or
// both. The oracle knows which nodes must finish the job, how long they may stand still, and the
// bits of a single worker.
#include <gtest/gtest.h>

#include "tests/steps/faulty_job.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

using Side = std::set<uint32_t>;

struct Split {
  uint64_t seed = 0;
  uint32_t nodes = 0;
  Side small = {}, large = {};
  Side unheard = {};  // by the store
  Duration span = seconds(60);
  bool cuts_links = true, has_tables = false;

  Side all() const {
    Side both = small;
    both.insert(large.begin(), large.end());
    return both;
  }
};

// The large side has a majority. The leader may be on either.
Split random_split(uint64_t seed) {
  Random random(mix(seed, 0x73696465));
  Split split{seed, static_cast<uint32_t>(3 + random.below(kMaxNodes - 2))};
  for (const uint64_t size = 1 + random.below((split.nodes - 1) / 2); split.small.size() < size;)
    split.small.insert(static_cast<uint32_t>(random.below(split.nodes)));
  for (uint32_t node = 0; node < split.nodes; ++node) {
    if (!split.small.contains(node)) split.large.insert(node);
  }
  split.unheard = split.large;
  return split;
}

std::vector<sim::Fault> faults_of(const Split& split) {
  const Instant at = Instant{} + seconds(Random(split.seed).uniform(0.3, 0.6));
  std::vector<sim::Fault> faults;
  for (const uint32_t a : split.cuts_links ? split.small : Side()) {
    for (const uint32_t b : split.large) {
      faults.push_back(sim::cut_one_way(at, NodeId{a}, NodeId{b}, split.span));
      faults.push_back(sim::cut_one_way(at, NodeId{b}, NodeId{a}, split.span));
    }
  }
  for (const uint32_t node : split.unheard)
    faults.push_back(sim::cut_from_store(at, NodeId{node}, split.span));
  return faults;
}

// Returns the first violation, or an empty string.
std::string check(const Split& split, const Side& must_finish, double longest_pause) {
  Training training{.epochs = 6, .has_tables = split.has_tables};
  const Observations expected = train_alone(training);
  std::map<uint64_t, double> step_ends;  // on the first node to get there
  training.after_step = [&](Run& run, uint64_t step, float&) {
    step_ends.emplace(step, run.now());
  };
  FaultyJob job(split.seed, Sabotage::none, false, training,
                Hardware{.machines = {1, 2, 3, 4, 5, 6},
                         .first_nodes = split.nodes,
                         .has_crashes = false,
                         .faults = faults_of(split)});
  Tally tally;
  if (auto wrong = job.run(expected, tally); !wrong.empty()) return wrong;
  Side finished;
  for (const FaultyJob::Process& process : job.processes()) {
    if (auto wrong = first_difference(process.seen, expected); !wrong.empty()) return wrong;
    if (process.seen.hashes.contains("the end")) finished.insert(process.id.value);
  }
  if (finished != must_finish) return "other nodes have finished";
  double last = 0;
  for (const auto& [step, end] : step_ends) {
    if (end - std::exchange(last, end) > longest_pause) return "the job stood still";
  }
  return "";
}

constexpr double kPauseOfMinority = 10, kPauseOfMajority = 7;

TEST(Minority, The_side_that_the_store_hears_goes_on_within_seconds_however_small_it_is) {
  for (const uint64_t seed : seeds(20, 500)) {
    const Split split = random_split(seed);
    ASSERT_EQ(check(split, split.small, kPauseOfMinority), "") << replay(seed);
  }
}

TEST(Minority, The_larger_side_goes_on_if_the_store_hears_it) {
  for (const uint64_t seed : seeds(20, 500)) {
    Split split = random_split(seed);
    split.unheard = seed % 2 == 0 ? Side() : split.small;
    ASSERT_EQ(check(split, split.large, kPauseOfMajority), "") << replay(seed);
  }
}

TEST(Minority, Nobody_is_removed_after_a_short_outage_or_while_the_nodes_reach_each_other) {
  for (const uint64_t seed : seeds(10, 200)) {
    Split brief = random_split(seed), unheard = brief, without_store = brief;
    brief.span = seconds(4);
    ASSERT_EQ(check(brief, brief.all(), 6), "") << replay(seed);
    unheard.cuts_links = false;
    ASSERT_EQ(check(unheard, unheard.all(), 2), "") << replay(seed);
    without_store.unheard = without_store.all();
    ASSERT_EQ(check(without_store, without_store.all(), 65), "") << replay(seed);
  }
}

// These jobs are also the negative controls, because they follow the rule of the quorum.
TEST(Minority, A_side_that_lacks_rows_waits_for_them_and_the_oracle_notices_that) {
  for (const uint64_t seed : seeds(4, 100)) {
    Split split = random_split(seed);
    split.has_tables = true;
    ASSERT_EQ(check(split, split.all(), 65), "") << replay(seed);
    ASSERT_EQ(check(split, split.small, 65), "other nodes have finished") << replay(seed);
    ASSERT_EQ(check(split, split.all(), kPauseOfMinority), "the job stood still") << replay(seed);
  }
}

}  // namespace
}  // namespace hemiola::test

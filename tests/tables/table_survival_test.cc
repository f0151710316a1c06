// Runs many seeds for each placement and scheme. A node fails at a random moment during updates and
// its rows are restored from backups, while another node may fail and new nodes join. Negative
// controls check that the oracle notices deliberate defects.
#include "tests/tables/table_survival.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>

#include "tests/support/seeds.h"
#include "tests/tables/sweep.h"

namespace hemiola::survival {

namespace {

struct Case {
  const char* placement;
  const char* scheme;
};

std::string letters(std::string text) {
  std::erase_if(text, [](char c) { return !std::isalnum(c); });
  return text;
}
std::string name_of(const Case& c) { return letters(c.placement) + "_" + letters(c.scheme); }
std::string case_name(const testing::TestParamInfo<Case>& info) { return name_of(info.param); }

Story random_story(uint64_t seed, const Case& c, Random& random) {
  Story story;
  story.seed = seed;
  story.nodes = 2 + static_cast<uint32_t>(random.below(3));
  story.workers_per_node = 1 + static_cast<uint32_t>(random.below(2));
  story.rows = 1 + static_cast<uint32_t>(random.chance(0.8) ? random.below(16) : random.below(300));
  story.clocks = 2 + static_cast<uint32_t>(random.below(30));
  story.barrier_every = random.chance(0.3) ? 3 : 0;
  story.table.staleness = parse_staleness(c.scheme);
  story.table.placement = parse_placement(c.placement);
  story.table.pace = random.chance(0.3) ? Duration{} : microseconds(random.below(20'000));
  // bf16 keeps whole numbers below 256; with few rows the counts grow beyond that.
  const bool coded = !story.table.staleness.strict && story.rows >= 6 && mix(seed, 13) % 3 == 0;
  if (coded) story.table.coding = parse_row_coding("bf16");
  return story;
}

Instant soon(Random& random, int64_t most_us) {
  return Instant{microseconds(static_cast<int64_t>(random.below(most_us))).ns};
}

struct Fate {
  uint32_t changes = 1;       // of the membership
  bool kill = true;           // a node dies at each
  bool once_started = false;  // but never before workers run
};

struct Life {
  uint64_t reads = 0;
  uint64_t deaths = 0;
  uint64_t lost = 0;
  uint64_t generations = 0;
};

constexpr Instant kNoEnd{seconds(600).ns};

// Runs generations: one with all nodes, then one without the dead node, perhaps with a new one, in
// which another node dies. The last one has no deaths, and then everything is counted.
Life live(Town& town, uint64_t seed, Random& random, const Fate& fate) {
  Life life;
  uint32_t newcomer = town.story().nodes;
  for (uint32_t death = 0; death < fate.changes; ++death) {
    const auto nodes = static_cast<uint32_t>(town.citizens().size());
    auto world = oracle::random_world(mix(seed, 5, death), nodes);
    std::vector<Town::Kill> kills;
    const Instant at = soon(random, 30'000);
    const Instant end = at + microseconds(static_cast<int64_t>(random.below(30'000)));
    const uint32_t victim = town.citizens()[random.below(nodes)].name;
    const bool once_started = fate.once_started || town.is_needed(victim) || random.chance(0.5);
    if (nodes > 1 && fate.kill) kills.push_back({victim, at, once_started});
    town.live(world, kills, once_started ? end + milliseconds(80) : end);
    ++life.generations;
    life.deaths += nodes - town.citizens().size();
    if (newcomer < town.story().nodes + town.story().newcomers) town.join(newcomer++);
  }
  const auto nodes = static_cast<uint32_t>(town.citizens().size());
  const auto last = town.live(oracle::random_world(mix(seed, 6), nodes), {}, kNoEnd);
  if (!last.finished) throw Violation("stuck: " + last.stuck);
  town.check_rows(oracle::random_world(mix(seed, 7), nodes));
  life.reads = town.reads();
  life.lost = town.lost();
  return life;
}

class Survival : public testing::TestWithParam<Case> {
 protected:
  // Runs all seeds. `shape` adapts the random story and returns what will happen.
  template <class F>
  Life sweep(F&& shape) {
    Life all;
    for (const uint64_t seed : seeds_) {
      const std::string again = replay(seed);
      Random random(mix(seed, 11));
      Story story = random_story(seed, GetParam(), random);
      const Fate fate = shape(story, random);
      try {
        Town town(story);
        const Life life = live(town, seed, random, fate);
        all.reads += life.reads, all.deaths += life.deaths;
        all.lost += life.lost, all.generations += life.generations;
      } catch (const std::exception& violation) {
        ADD_FAILURE() << violation.what() << "\n" << again;
        return all;
      }
    }
    std::cout << all.deaths << " deaths in " << all.generations << " generations, " << all.reads
              << " rows read, " << all.lost << " lost\n";
    return all;
  }

  const Seeds seeds_ = seeds(40, 70);
};

TEST_P(Survival, With_two_copies_one_death_at_a_time_loses_and_doubles_nothing) {
  const Life life = sweep([](Story& story, Random& random) {
    story.copies = 2;
    story.newcomers = static_cast<uint32_t>(random.below(3));
    return Fate{.changes = 1 + static_cast<uint32_t>(random.below(3))};
  });
  EXPECT_EQ(life.lost, 0u);
  if (seeds_.size() > 10) {
    EXPECT_GT(life.deaths, 0u);
  }
}

TEST_P(Survival, Nodes_that_come_at_any_moment_lose_and_double_nothing_with_one_copy) {
  const Life life = sweep([](Story& story, Random& random) {
    story.copies = 1;
    story.newcomers = 2;
    return Fate{.changes = 1 + static_cast<uint32_t>(random.below(3)), .kill = false};
  });
  EXPECT_EQ(life.lost, 0u);
}

TEST_P(Survival, With_one_copy_only_the_rows_of_the_dead_go_back) {
  const Life life = sweep([](Story& story, Random& random) {
    story.copies = 1;
    story.newcomers = static_cast<uint32_t>(random.below(2));
    return Fate{.changes = 1, .once_started = true};
  });
  if (seeds_.size() > 10) {
    EXPECT_GT(life.lost, 0u);
  }
}

// The table counts as large, so its rows move behind the training in many slices. Generations end
// meanwhile. A node may die at any time, unless it has the last copy of rows. Returns how many
// generations ended with due rows.
uint32_t live_on_the_move(uint64_t seed, const Case& c, Sabotage sabotage = Sabotage::none) {
  Random random(mix(seed, 14));
  Story story = random_story(seed, c, random);
  story.nodes = 3 + static_cast<uint32_t>(random.below(3));
  story.newcomers = 2;
  story.rows = 40 + static_cast<uint32_t>(random.below(200));
  story.table.large_bytes = random.below(800);
  story.table.sabotage = sabotage;
  Town town(story);
  uint32_t newcomer = story.nodes, cut_short = 0;
  for (uint32_t change = 0; change < 6; ++change) {
    const auto nodes = static_cast<uint32_t>(town.citizens().size());
    const int64_t most_us = random.chance(0.2) ? 900'000 : random.chance(0.5) ? 60'000 : 10'000;
    const Instant end = soon(random, most_us);
    std::vector<Town::Kill> kills;
    const uint32_t victim = town.citizens()[random.below(nodes)].name;
    if (!town.is_needed(victim) && random.chance(0.7))
      kills.push_back({victim, Instant{end.ns / 10 * 9}});
    town.live(oracle::random_world(mix(seed, 5, change), nodes), kills, end);
    cut_short += town.moving();
    if (newcomer < story.nodes + story.newcomers && random.chance(0.4)) town.join(newcomer++);
  }
  if (live(town, seed, random, {.changes = 0}).lost != 0) throw Violation("rows were lost");
  return cut_short;
}

TEST_P(Survival, Rows_that_move_behind_the_training_lose_and_double_nothing) {
  const Seeds some = seeds(20, 70);
  uint32_t cut_short = 0;
  for (const uint64_t seed : some) {
    const std::string again = replay(seed);
    ASSERT_NO_THROW(cut_short += live_on_the_move(seed, GetParam())) << again;
  }
  EXPECT_GE(cut_short, some.size() / 4);
}

TEST(SurvivalOnTheMove, Defects_are_caught) {
  for (const Sabotage sabotage : {Sabotage::due_rows_used, Sabotage::freed_too_soon}) {
    uint32_t caught = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      try {
        live_on_the_move(seed, {"static", "async"}, sabotage);
      } catch (const Violation&) {
        ++caught;
      }
    }
    EXPECT_GE(caught, 5u) << static_cast<int>(sabotage);
  }
}

// The network is calm, so the test knows which changes belong to the last round.
TEST_P(Survival, Of_the_dead_only_the_last_changes_are_lost) {
  for (const uint64_t seed : seeds(11, 11)) {
    const std::string again = replay(seed);
    Random random(mix(seed, 12));
    Story story = random_story(seed, GetParam(), random);
    story.table.pace = milliseconds(2);
    story.clocks = 150;
    story.lag = milliseconds(50);
    Town town(story);
    try {
      const uint32_t victim = static_cast<uint32_t>(random.below(story.nodes));
      const Instant at{milliseconds(80 + static_cast<int64_t>(random.below(60))).ns};
      sim::WorldOptions world;
      world.seed = seed;
      town.live(world, {{victim, at, false}}, at + milliseconds(5));
      town.shorten(5);
      ASSERT_EQ(town.citizens().size(), story.nodes - 1);
      const auto last = town.live(world, {}, kNoEnd);
      ASSERT_TRUE(last.finished) << last.stuck;
      town.check_rows(world);
    } catch (const std::exception& violation) {
      FAIL() << violation.what() << "\n" << again;
    }
  }
}

TEST_P(Survival, What_is_remembered_does_not_grow_with_time) {
  TableStateMachine::Remembered most[2];
  for (const uint32_t longer : {0, 1}) {
    Random random(5);
    Story story = random_story(7, GetParam(), random);
    story.nodes = 3;
    story.rows = 30;
    story.table.pace = milliseconds(2);
    story.clocks = longer == 0 ? 40 : 400;
    Town town(story);
    sim::WorldOptions world;
    world.seed = 7;
    ASSERT_TRUE(town.live(world, {}, kNoEnd).finished);
    most[longer] = town.most();
    EXPECT_EQ(town.left().journal_bytes, 0u);
    EXPECT_EQ(town.left().migrations, 0u);
  }
  EXPECT_LT(most[1].units, 2 * most[0].units + 200);
  EXPECT_LT(most[1].journal_bytes, 2 * most[0].journal_bytes + 10'000);
  EXPECT_LT(most[1].migrations, 2 * most[0].migrations + 30);
}

struct Control {
  Sabotage sabotage;
  Case what;
  const char* name;
};
class SurvivalControl : public testing::TestWithParam<Control> {};

TEST_P(SurvivalControl, Is_caught_by_a_storm) {
  constexpr uint64_t tried = 40;
  uint64_t caught = 0;
  std::string example;
  for (uint64_t seed = 1; seed <= tried; ++seed) {
    Random random(mix(seed, 11));
    Story story = random_story(seed, GetParam().what, random);
    story.nodes = std::max(story.nodes, 3U);
    story.table.sabotage = GetParam().sabotage;
    try {
      Town town(story);
      live(town, seed, random, {.changes = 2, .once_started = true});
    } catch (const std::exception& violation) {
      ++caught;
      example = violation.what();
    }
  }
  std::cout << caught << " of " << tried << " seeds caught it, e.g. " << example << "\n";
  EXPECT_GE(caught, tried / 4);
}

INSTANTIATE_TEST_SUITE_P(
    Controls, SurvivalControl,
    testing::Values(
        Control{Sabotage::backup_skipped, {"static", "ssp(2)"}, "backup_skipped"},
        Control{Sabotage::backup_skipped, {"intent", "async"}, "backup_skipped_of_moving_rows"},
        Control{Sabotage::units_forgotten, {"static", "ssp(2)"}, "units_forgotten"},
        Control{Sabotage::units_forgotten, {"relocate", "async"}, "units_forgotten_of_moving_rows"},
        Control{Sabotage::stale_copy_wins, {"relocate", "async"}, "stale_copy_wins"}),
    [](const auto& control) { return control.param.name; });

const Case kCases[] = {
    {"static", "bsp"},    {"static", "bsp strict"},   {"static", "ssp(2)"},   {"static", "essp(2)"},
    {"static", "async"},  {"relocate", "bsp"},        {"relocate", "ssp(2)"}, {"relocate", "async"},
    {"nups", "bsp"},      {"nups", "essp(2)"},        {"nups", "async"},      {"intent", "bsp"},
    {"intent", "ssp(2)"}, {"intent", "essp(2)"},      {"rotate", "async"},    {"rotate", "ssp(2)"},
    {"intent", "async"},  {"replicate(3)", "ssp(2)"}, {"replicate", "async"}};

INSTANTIATE_TEST_SUITE_P(Sweep, Survival, testing::ValuesIn(kCases), case_name);

}  // namespace
}  // namespace hemiola::survival

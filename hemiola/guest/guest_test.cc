// A program's own loop, in the simulator. Real processes: run_test.cc.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <numeric>

#include "hemiola/core/random.h"
#include "hemiola/guest/counting_for_test.h"

namespace hemiola {
namespace {

Options with_a_kill(uint64_t seed, const std::string& scheme) {
  Random random(seed);
  const auto from = [&](int low, int high) {
    return low + static_cast<int>(random.below(static_cast<uint64_t>(high - low + 1)));
  };
  Options options{.nodes = from(2, 8), .workers = from(1, 2), .scheme = scheme, .seed = seed};
  // The job takes 1.2 s and more.
  options.simulation.ns_per_example = 1e6 * options.nodes * options.workers;
  options.simulation.kills = {{from(0, options.nodes - 1), random.uniform(0.01, 1.2),
                               random.chance(0.5) ? random.uniform(0.001, 0.3) : 0}};
  return options;
}

uint64_t seeds_each() { return std::getenv("HEMIOLA_ALL_SEEDS") ? 60 : 12; }

TEST(Guest, An_exact_table_has_each_push_once_whoever_dies) {
  uint64_t seed = 0, twice_if_plain = 0;
  for (const char* scheme : {"ssp(3)", "bsp", "bsp strict", "essp(2)", "async"}) {
    for (uint64_t i = 0; i < seeds_each(); ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Counting counting;
      EXPECT_EQ(simulate(with_a_kill(seed, scheme), std::ref(counting)).nodes_lost, 1U);
      counting.expect_exact();
      twice_if_plain += counting.plain != counting.exact;
    }
  }
  EXPECT_GT(twice_if_plain, 0U) << "the control: without stamps some pushes count twice";
}

TEST(Guest, Pushes_of_who_lives_count_once_wherever_rows_are) {
  uint64_t seed = 1000;
  for (const std::string placement : {"static", "relocate", "replicate", "nups", "intent"}) {
    for (uint64_t i = 0; i < seeds_each() / 2; ++i) {
      SCOPED_TRACE(placement + ", seed " + std::to_string(++seed));
      Options options = with_a_kill(seed, "ssp(3)");
      options.settings = {"sync.placement=" + placement};
      std::vector<float> pushed(16 * 20), found;
      std::vector<int> times(1200);
      simulate(options, [&](Worker& w) {
        const Table table = w.table("t", {.rows = pushed.size()});
        for (const Examples block : w.blocks(times.size(), 20)) {
          for (const size_t e : block) {
            const auto key = static_cast<int64_t>(mix(e) % pushed.size());
            table.intend({key}, 0);
            if (w.id() / options.workers != options.simulation.kills[0].node) {
              e % 2 ? table.push({key}, {1}) : void(table.edit({key})[0][0] += 1);
              ++pushed[key], ++times[e];
            }
            if (e % 5 == 4) w.tick(5);
          }
        }
        w.once([&] { found = table.values(); });
      });
      EXPECT_EQ(found, pushed);
      EXPECT_EQ(std::ranges::max(times), 1);
    }
  }
}

TEST(Guest, Replicas_learn_and_agree_under_every_scheme_with_a_death) {
  uint64_t seed = 2000;
  for (const char* scheme : {"allreduce", "local(4)", "outer(2)", "gossip", "pushsum", "consensus",
                             "backup", "groups(2, 2)", "bsp", "ssp(3)"}) {
    for (uint64_t i = 0; i < seeds_each() / 4; ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Options options = with_a_kill(seed, scheme);
      options.workers = 1;
      simulate(options, [&](Worker& w) {
        std::vector<float> x(300, 5);
        w.replica("x", x);
        for ([[maybe_unused]] const int epoch : w.epochs(3)) {
          for (const Examples block : w.blocks(400, 2)) {
            for (float& value : x) value -= 0.1f * (value - (block[0] % 4 ? 0.9f : 1.1f));
          }
        }
        const auto sums = w.sum({1, x[299]});
        EXPECT_EQ(sums[1], sums[0] * x[299]);
        EXPECT_NEAR(x[299], 1, 0.3);
      });
    }
  }
}

TEST(Guest, Equal_options_give_equal_runs) {
  const auto time = [](uint64_t seed) {
    Options options = with_a_kill(3, "ssp(1)");
    options.seed = seed;
    return simulate(options, Counting()).seconds;
  };
  EXPECT_EQ(time(1), time(1));
  EXPECT_NE(time(1), time(2));
}

TEST(Guest, Who_comes_back_gets_the_sums_of_then_and_repeats_nothing) {
  int starts = 0, actions = 0;
  const Options options{.nodes = 3,
                        .simulation = {.ns_per_example = 1e7, .kills = {{0, 0.5, 0.1}}}};
  simulate(options, [&](Worker& w) {
    const Table table = w.table("t", {.rows = 1});
    table.push({0}, {1});
    EXPECT_EQ(w.sum(++starts), 1 + 2 + 3);
    w.once([&] { ++actions; });
    for (const Examples block : w.blocks(300, 7)) w.add(static_cast<double>(block.size()));
    EXPECT_EQ(w.total(), 300);
    EXPECT_EQ(table.values()[0], 3);
  });
  EXPECT_EQ(starts, 4);
  EXPECT_EQ(actions, 1);
}

TEST(Guest, Who_would_catch_up_with_later_values_leaves_the_job_to_the_others) {
  std::string heard;
  Options options{.nodes = 3, .simulation = {.ns_per_example = 1e7, .kills = {{1, 0.5, 0.1}}}};
  options.listener = [&](const News& news) { heard += news.text; };
  simulate(options, [&](Worker& w) {
    const Table table = w.table("t", {1, 1, constant(1), true});
    const float first = table.pull({0})[0][0];
    for ([[maybe_unused]] const Examples block : w.blocks(300, 1)) table.push({0}, {first});
    EXPECT_EQ(table.values()[0], 301);
  });
  EXPECT_NE(heard.find("node 1 cannot catch up"), heard.npos);
}

TEST(Guest, What_once_pushes_to_an_exact_table_counts_once_if_its_worker_dies) {
  int actions = 0;
  simulate({.nodes = 3, .simulation = {.ns_per_example = 1e7, .kills = {{0, 0.5}}}},
           [&](Worker& w) {
             const Table table = w.table("t", {.rows = 9, .exact = true});
             w.once([&] {
               ++actions;
               for (int i = 0; i < 90; ++i) table.push({i % 9}, {1}), w.tick();
             });
             EXPECT_EQ(table.values(), std::vector<float>(9, 10));
           });
  EXPECT_EQ(actions, 2);
}

TEST(Guest, Rows_start_as_given_and_edits_count_once_in_place_and_in_copies) {
  // Few keys of many rows are hashed.
  for (const auto& size : {std::pair(1, 3U), {2, 3}, {2, 5000}}) {
    simulate({.nodes = size.first}, [&](Worker& w) {
      std::vector<float> start(2 * size.second);
      std::iota(start.begin(), start.end(), 0.0f);
      const Table table = w.table("t", {size.second, 2, values(start)});
      const Edited rows = table.edit({2, 0, 2});
      EXPECT_EQ(rows[2][0], 4);
      rows[0][1] += 10;
      w.tick();
      rows[2][1] += 100;
      for (int i = 0; i < 3; ++i) table.edit({1})[0][w.id()] *= 2;
      EXPECT_EQ(table.pull({}).size(), 0U);
      w.barrier();
      for (int id = 0; id < w.workers(); ++id) start[5] += 110, start[2 + id] *= 8;
      EXPECT_EQ(table.values(), start);
    });
  }
}

TEST(Guest, A_loop_that_only_reads_sees_the_mean_throughout) {
  simulate({.nodes = 4, .scheme = "gossip"}, [&](Worker& w) {
    const Table table = w.table("t", {.rows = 1});
    table.push({0}, {w.id() == 0 ? 8.0f : 0.0f});
    for (const Examples block : w.blocks(40, 1)) EXPECT_EQ(table.pull({0})[0][0], 2) << block[0];
  });
}

// Node 2 computes a NaN in the middle of the work.
TEST(Guest, A_value_that_is_not_finite_reaches_no_other_node_and_the_error_names_its_node) {
  const std::vector<std::vector<std::string>> ways = {{"bsp"},
                                                      {"bsp strict"},
                                                      {"essp(2)"},
                                                      {"async", "sync.compress=quantise(4)"},
                                                      {"async", "sync.placement=relocate"},
                                                      {"ssp(2)", "sync.placement=replicate"},
                                                      {"ssp(2)", "sync.placement=intent"},
                                                      {"ssp(2)", "sync.copies=1"},
                                                      {"allreduce"},
                                                      {"allreduce", "sync.compress=topk(0.2)"},
                                                      {"local(4)"},
                                                      {"outer(2)"},
                                                      {"gossip"},
                                                      {"pushsum"},
                                                      {"consensus"},
                                                      {"backup"},
                                                      {"groups(2, 2)"}};
  for (const auto& way : ways) {
    for (int64_t bad_row = 0; bad_row < 8; ++bad_row) {  // rows of every node
      SCOPED_TRACE(way.front() + " " + way.back() + ", row " + std::to_string(bad_row));
      const Options options{.nodes = 4, .scheme = way[0], .settings = {way.begin() + 1, way.end()}};
      expect_error("node 2: training diverged", [&] {
        simulate(options, [&](Worker& w) {
          const Table table = w.table("t", {.rows = 8, .length = 3});
          for (int step = 0; step < 40; ++step) {
            table.intend({step % 8}, 0);
            table.push({step % 8}, {1, 1, w.id() == 2 && step == 8 + bad_row ? NAN : 1.0f});
            w.tick();
            const auto seen = table.values();
            const bool finite = std::ranges::all_of(seen, [](float v) { return std::isfinite(v); });
            EXPECT_TRUE(finite || w.id() == 2);
          }
        });
      });
    }
  }
}

TEST(Guest, A_job_on_one_node_fails_too_if_its_model_is_not_finite) {
  for (const int workers : {1, 2}) {
    expect_error("training diverged", [&] {
      simulate({.workers = workers}, [](Worker& w) {
        std::vector<float> replica(300);
        w.replica("r", replica);
        for ([[maybe_unused]] const Examples block : w.blocks(9, 1)) replica[299] = NAN;
      });
    });
    expect_error("training diverged", [&] {
      simulate({.workers = workers}, [](Worker& w) { w.table("t", {4}).push({3}, {INFINITY}); });
    });
  }
}

TEST(Guest, A_mistake_gets_a_sentence_and_nobody_hangs) {
  std::vector<float> common(3);
  const auto all = [](Worker& w, size_t n) {
    for ([[maybe_unused]] const Examples block : w.blocks(n, 1)) w.tick();
  };
  const std::vector<std::pair<std::string, std::function<void(Worker&)>>> mistakes = {
      {"step 1 is ", [](Worker& w) { w.id() ? w.barrier() : void(w.sum(1)); }},
      {"step 1 is ", [&](Worker& w) { w.id() ? all(w, 9) : void(); }},
      {"step 1 is blocks(", [&](Worker& w) { all(w, 9 + w.id()); }},
      {"no `break`", [](Worker& w) { w.blocks(9, 1).begin(); }},
      {"too late", [](Worker& w) { w.barrier(), w.table("t", {1}); }},
      {"has no row -1", [](Worker& w) { w.table("t", {4}).pull({-1}); }},
      {"each row needs 2",
       [](Worker& w) {
         w.table("t", {4, 2}).push({0}, {1});
       }},
      {"has 0 rows", [](Worker& w) { w.table("t", {}); }},
      {"5 rows of 1", [](Worker& w) { w.table("t", {4U + (w.id() > 0)}); }},
      {"each worker needs its own", [&](Worker& w) { w.replica("r", common); }}};
  for (const char* scheme : {"bsp", "allreduce"}) {
    for (const auto& [sentence, mistake] : mistakes) {
      expect_error(sentence, [&, work = mistake] { simulate({3, 1, scheme}, work); });
    }
  }
  expect_error("did you mean", [] { simulate({.settings = {"sync.schem=bsp"}}, Counting()); });
  expect_error("is exact", [] { simulate({.nodes = 2, .scheme = "gossip"}, Counting()); });
  const Simulation two_at_once{.ns_per_example = 4e6, .kills = {{1, 0.5}, {2, 0.5}}};
  expect_error("rows were lost",
               [&] { simulate({.nodes = 4, .simulation = two_at_once}, Counting()); });
}

}  // namespace
}  // namespace hemiola

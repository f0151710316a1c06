// For tests of the public API. Inside a TEST write `hemiola::Run`, because gtest has a Run too.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola::runtime {

inline Config silent(Config config = {}) {
  config.writes_files = false;
  config.output = {.quiet = true, .log = nullptr};
  return config;
}

// The job writes to folder.path("run").
inline Config in_folder(const test::TempFolder& folder, Config config = {}) {
  config = silent(std::move(config));
  config.writes_files = config.simulation.checkpoints = true;
  config.folder = folder.path("run");
  return config;
}

inline Config resuming(Config config) {
  config.resume = "";
  return config;
}

inline std::vector<float> saved_values(const test::TempFolder& folder, const std::string& table) {
  const ModelReader model(folder.path("run"));
  const Matrix rows = model.values(model.table(table));
  return {rows.data.data(), rows.data.data() + size_t{rows.rows} * rows.columns};
}

inline uint64_t seeds_each() { return test::all_seeds() ? 60 : 12; }

// 2 to 8 nodes, of which one is killed within 1.2 s. The job processes one example per millisecond.
inline Config with_a_kill(uint64_t seed, const std::string& scheme, double restart_chance = 0.5) {
  Random random(seed);
  const auto from = [&](int low, int high) {
    return low + static_cast<int>(random.below(static_cast<uint64_t>(high - low + 1)));
  };
  Config config = silent({.nodes = from(2, 8), .workers = from(1, 2), .scheme = scheme});
  config.seed = seed;
  Simulation& simulation = config.simulation;
  simulation.ns_per_example = 1e6 * config.nodes * config.workers;
  const auto node = static_cast<uint32_t>(from(0, config.nodes - 1));
  const double at = random.uniform(0.01, 1.2);
  simulation.kills = {{node, at}};
  if (random.chance(restart_chance))
    simulation.restarts = {{node, at + random.uniform(0.001, 0.3)}};
  return config;
}

inline void for_each_kill(std::initializer_list<const char*> schemes, uint64_t count,
                          double restart_chance, const std::function<void(Config)>& test) {
  uint64_t seed = test::first_seed() - 1;
  for (const char* scheme : schemes) {
    for (uint64_t i = 0; i < count && !testing::Test::HasFailure(); ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      try {
        test(with_a_kill(seed, scheme, restart_chance));
      } catch (const Error& error) {
        ADD_FAILURE() << error.what();
      }
    }
  }
}

// Each example adds 1 to a row of two tables. The exactly-once table and the totals must count it
// once, while the plain table may count repeated blocks twice.
struct Counting {
  static constexpr size_t kExamples = 400, kRows = 50;

  void operator()(Run& run) {
    const Table stamped = run.table("exact", {.rows = kRows, .exactly_once = true});
    const Table other = run.table("plain", {.rows = kRows});
    double examples = 0;
    run.state("examples", examples);
    for (const int epoch : run.epochs(epochs)) {
      for (const Examples block : run.blocks(kExamples, block_size)) {
        for (size_t i = 0; i < block.size(); i += 2) {
          const std::vector keys{block[i] / 4 % kRows, block[i + 1] / 4 % kRows};
          stamped.push(keys, {1, 1});
          other.push(keys, {1, 1});
          run.add(2);
          run.step(2);
          if (after_step) after_step(run, epoch);
        }
      }
      examples += run.totals()[0];
    }
    run.once([&] { exact = stamped.values(), plain = other.values(), total = examples; });
  }

  void expect_exact() const {
    const auto each = static_cast<float>(epochs * kExamples / kRows);
    EXPECT_EQ(exact, std::vector<float>(kRows, each));
    EXPECT_EQ(total, epochs * kExamples);
    for (const float count : plain) EXPECT_GE(count, each);
  }

  int epochs = 3;
  size_t block_size = 8;
  std::function<void(Run&, int epoch)> after_step = {};
  std::vector<float> exact = {}, plain = {};
  double total = 0;  // the examples that the job counted in all epochs
};

template <class Event>
void collect(Config& config, std::vector<Event>& into) {
  config.listener = [&into, before = config.listener](const RunEvent& event) {
    if (before) before(event);
    if (const auto* one = std::get_if<Event>(&event)) into.push_back(*one);
  };
}

inline void expect_error(const std::string& words, const std::function<void()>& action) {
  try {
    action();
    ADD_FAILURE() << "no error with: " << words;
  } catch (const Error& error) {
    EXPECT_NE(std::string(error.what()).find(words), std::string::npos) << error.what();
  }
}

inline void expect_error(ErrorCode code, const std::function<void()>& action) {
  try {
    action();
    ADD_FAILURE() << "no error with the code " << to_string(code);
  } catch (const Error& error) {
    EXPECT_EQ(to_string(error.code()), to_string(code)) << error.what();
  }
}

inline size_t count_warnings(Config config, const std::function<void(hemiola::Run&)>& work) {
  std::vector<LogMessage> logged;
  collect(config, logged);
  simulate(config, work);
  return static_cast<size_t>(std::ranges::count(logged, Level::warning, &LogMessage::level));
}

// Runs a Counting job and stops it after `steps` steps. An epoch has 200 steps.
inline void stop_counting(Config config, int steps) {
  std::stop_source stop;
  std::vector<RunFinished> finished;
  collect(config, finished);
  config.stop = stop.get_token();
  config.simulation.ns_per_example = 1e6;
  const Counting counting{.after_step = [&](Run&, int) {
    if (--steps == 0) stop.request_stop();
  }};
  expect_error(ErrorCode::interrupted, [&] { simulate(config, counting); });
  ASSERT_EQ(finished.size(), 1u);
  EXPECT_TRUE(finished[0].ended_early);
}

}  // namespace hemiola::runtime

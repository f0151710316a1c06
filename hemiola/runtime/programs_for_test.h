// For tests of the public API: quiet configurations, random faults, and a training program whose
// correct result is known. Inside a TEST write `hemiola::Run`, because gtest has a member of that
// name.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/run.h"
#include "hemiola/storage/model_reader.h"

namespace hemiola::runtime {

// Returns `config`, changed so that the job prints nothing and writes no files.
inline Config silent(Config config = {}) {
  config.writes_files = false;
  config.output = {.quiet = true, .log = nullptr};
  return config;
}

// The same, but the job writes its checkpoints and its model to folder.path("run").
inline Config in_folder(const test::TempFolder& folder, Config config = {}) {
  config = silent(std::move(config));
  config.writes_files = config.simulation.checkpoints = true;
  config.folder = folder.path("run");
  return config;
}

// Returns `config`, changed so that the job resumes from the files of its latest run, which is what
// an empty string in `resume` means.
inline Config resuming(Config config) {
  config.resume = "";
  return config;
}

// The values of a table (a matrix of parameters) in the model that a job from in_folder() saved.
inline std::vector<float> saved_values(const test::TempFolder& folder, const std::string& table) {
  const ModelReader model(folder.path("run"));
  const Matrix rows = model.values(model.table(table));
  return {rows.data.data(), rows.data.data() + size_t{rows.rows} * rows.columns};
}

// How many random seeds a test tries for each scheme, which is a method by which the workers
// synchronise the model, such as "ssp(3)".
inline uint64_t seeds_each() { return test::all_seeds() ? 60 : 12; }

// Configures a job of 2 to 8 nodes, one of which is killed within 1.2 s and may be restarted. Times
// are simulated: the whole job processes one example per millisecond, so 1200 examples keep it
// running that long.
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

// Calls `test` with jobs from with_a_kill(), `count` for each scheme.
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

// A program in which each example adds 1 to a row of each of two tables, by default in three
// epochs. After a failure some blocks (parts of the data) are repeated. The "exact" table
// (`stamped`) records in each row which updates it has applied and skips repeated ones, so it must
// count every example once; the "plain" one may count repeated work twice. The program also counts
// the examples without a table: run.add() adds to a sum over all workers, which run.totals()[0]
// returns after the loop over blocks. run.step(n) ends a training step of n examples,
// run.state() registers a variable to be restored after a failure, and run.once() calls a function
// on one worker only.
struct Counting {
  static constexpr size_t kExamples = 400, kRows = 50;

  void operator()(Run& run) {
    const Table stamped = run.table("exact", {.rows = kRows, .exact = true});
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
  std::vector<float> exact = {}, plain = {};  // the final values of the two tables
  double total = 0;                           // the examples that the job counted in all epochs
};

// Collects the events of one type from the jobs of a configuration.
template <class Event>
void collect(Config& config, std::vector<Event>& into) {
  config.listener = [&into, before = config.listener](const RunEvent& event) {
    if (before) before(event);
    if (const auto* one = std::get_if<Event>(&event)) into.push_back(*one);
  };
}

// Expects `action` to throw an Error whose message contains `words`.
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

}  // namespace hemiola::runtime

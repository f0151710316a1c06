// How much more CPU time does a step take with a table for each feature than with one for all?
//
//   build/bench/many_tables [NODES COPIES [FEATURES [SETTING...]]]
//
// A step announces, pulls and pushes 26 * 4,096 ids, which are divided evenly among the features
// (by default 26, as in DLRM). The ids follow Zipf's law over 4 million rows that exist beforehand.
// The variants take turns in one job of real processes, and a ratio is the median over the turns.
// Without arguments it runs one node, and two with and without backups.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/hemiola.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::bench {
namespace {

constexpr size_t kIds = size_t{26} * 4096, kRows = 4'000'000, kDim = 16;
constexpr size_t kStepsInTurn = 12, kTurns = 5, kStepsAhead = 2;

using Ids = std::vector<uint64_t>;  // of one step, feature after feature

class Embeddings {
 public:
  Embeddings(Run& run, const std::string& name, size_t tables) : run_(run) {
    for (size_t t = 0; t < tables; ++t) {
      tables_.push_back(
          run.table(name + std::to_string(t),
                    {.dim = kDim, .init = normal(0.1), .optimizer = rowwise_adagrad(0.05F)}));
    }
  }

  void push(const Ids& ids) { run_.push(divide(ids).updates); }

  // Returns the CPU seconds of all nodes. With `together`, each call names all tables.
  double train(const std::vector<Ids>& ids, bool together) {
    std::vector<Step> steps;
    for (const Ids& of_step : ids) steps.push_back(divide(of_step));
    run_.barrier();
    const double before = cpu_seconds();
    for (size_t i = 0; i < steps.size(); ++i) {
      const bool announces = i + kStepsAhead < steps.size();
      if (together) {
        if (announces) run_.prefetch(steps[i + kStepsAhead].keys, kStepsAhead);
        run_.pull(steps[i].keys);
        run_.push(steps[i].updates);
      } else {
        for (size_t t = 0; announces && t < tables_.size(); ++t)
          tables_[t].prefetch(steps[i + kStepsAhead].keys[t].keys, kStepsAhead);
        for (const auto& [table, keys] : steps[i].keys) table.pull(keys);
        for (const auto& [table, keys, updates] : steps[i].updates) table.push(keys, updates);
      }
      run_.step();
    }
    run_.barrier();
    return run_.sum(cpu_seconds() - before);
  }

 private:
  struct Step {
    std::vector<TableKeys> keys;
    std::vector<TableUpdates> updates;
  };

  Step divide(std::span<const uint64_t> ids) const {
    Step step;
    const size_t each = ids.size() / tables_.size();
    for (size_t t = 0; t < tables_.size(); ++t) {
      const Keys keys(ids.subspan(t * each, each));
      step.keys.push_back({tables_[t], keys});
      step.updates.push_back(
          {tables_[t], keys, std::span(gradients_).subspan(t * each * kDim, each * kDim)});
    }
    return step;
  }

  Run& run_;
  std::vector<Table> tables_;
  const std::vector<float> gradients_ = std::vector<float>(kIds * kDim, 1e-3F);
};

double median_of(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

void measure(Run& run, size_t features, const std::string& name) {
  Embeddings one(run, "all", 1), many(run, "feature", features);
  const size_t rows = kRows / features, each = kIds / features;
  for (const Examples ranks : run.blocks(rows, each)) {
    Ids ids;
    for (size_t feature = 0; feature < features; ++feature) {
      for (const size_t rank : ranks) ids.push_back(mix(feature * rows + rank));
    }
    one.push(ids), many.push(ids);
  }
  Random random(static_cast<uint64_t>(run.id()));
  std::vector<double> ns, together, apart;
  for (size_t turn = 0; turn <= kTurns; ++turn) {
    std::vector<Ids> steps(kStepsInTurn);
    for (Ids& ids : steps) {
      for (size_t i = 0; i < features * each; ++i) {
        const auto rank = static_cast<size_t>(std::pow(rows, random.uniform())) - 1;
        ids.push_back(mix(i / each * rows + rank));
      }
    }
    const double in_one_call = many.train(steps, true), reference = one.train(steps, true);
    const double in_many_calls = many.train(steps, false);
    if (turn == 0) continue;  // a warm-up
    ns.push_back(1e9 * reference / (kStepsInTurn * kIds) / run.workers());
    together.push_back(in_one_call / reference);
    apart.push_back(in_many_calls / reference);
  }
  run.once([&] {
    result("one_table_cpu_per_id_" + name, median_of(ns), "ns");
    result("many_tables_over_one_" + name, median_of(together), "x");
    result("many_calls_over_one_" + name, median_of(apart), "x");
  });
}

int run_job(const std::vector<std::string>& arguments) {
  const std::string &nodes = arguments.at(0), &copies = arguments.at(1);
  Config config{
      .name = "many_tables",
      .settings = {"cluster.nodes=" + nodes, "cluster.workers=1", "checkpoint.every=none"},
      .writes_files = false,
      .saves_model = false,
      .output = {.quiet = true}};
  if (nodes != "1") {
    config.settings.insert(config.settings.end(), {"cluster.transport=tcp", "sync.copies=" + copies,
                                                   "sync.placement=static", "sync.scheme=ssp(3)"});
  }
  for (size_t i = 3; i < arguments.size(); ++i) config.settings.push_back(arguments[i]);
  if (nodes != "1" && !has_supervisor()) {
    const std::string self = std::filesystem::read_symlink("/proc/self/exe");
    LaunchOptions launching{.command = {self}};
    launching.command.insert(launching.command.end(), arguments.begin(), arguments.end());
    return launch(config, launching);
  }
  const size_t features = arguments.size() > 2 ? std::stoul(arguments[2]) : 26;
  const std::string name = fmt::format("{}_nodes_{}_copies", nodes, copies);
  run(config, [&](Run& worker) { measure(worker, features, name); });
  return 0;
}

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) {
  using hemiola::bench::run_job;
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (argc > 1) return run_job(arguments);
  return std::max({run_job({"2", "1"}), run_job({"2", "2"}), run_job({"1", "1"})});
}
